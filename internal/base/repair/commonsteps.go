package repair

import "slices"

// Several procedures share these sentences. The writers start only once the slot gets every new event, and the missing events
// are written again after that, or they could be lost a second time.
const (
	LosingEvents    = "Until the relay streams again, each new event is lost if its writer deletes the row"
	StopWriters     = "Stop writers that delete their rows"
	StopWALWriters  = StopWriters + " or emit logical messages"
	AndStopPruner   = ", and stop the pruner or any other cleanup job"
	AndStopCleanup  = ", and any cleanup job other than the pruner"
	StreamingSignal = `logs "streaming" with a confirmed_lsn`
	AwaitStreaming  = "Wait until the relay " + StreamingSignal
	ModeChanged     = "mode changed" // the message that the relay logs
	ModeSignal      = `logs "` + ModeChanged + `"`
	AwaitModeChange = "Wait until the relay " + ModeSignal
	StartWriters    = "Start the writers"
	WriteAgain      = "Have the application write again the undelivered events whose rows were deleted"
	WriteAllAgain   = WriteAgain + ", and the undelivered messages"
)

// UndecodableSlotGuide is the manual's section for a slot whose content cannot be read.
const UndecodableSlotGuide = "docs/recovery.md#a-slot-that-cannot-be-decoded"

// WhilePolling surrounds steps during which the relay polls. The last of them must wait until it has a new slot.
func WhilePolling(steps ...Step) *Procedure {
	return &Procedure{
		Details: []string{LosingEvents},
		Steps:   slices.Concat([]Step{Do(StopWriters + AndStopCleanup)}, steps, []Step{Do(StartWriters + ". " + WriteAgain)}),
	}
}

// Audit returns the step that finds and resends the rows that a slot has missed. Only the binary has those commands.
func Audit(condition string) Step {
	return Do(condition+", audit the table by adding this option to the relay's command. Then run any resend that the audit prints", "-verify true")
}

// AlterPublication returns the step that changes what the relay's publication sends. Its procedure must link to OwnPublicationPage.
func AlterPublication(statements ...string) Step {
	return Run("If anything else reads this publication, give the relay its own instead (see the link), "+
		"because the change affects every reader. Otherwise", statements...)
}
