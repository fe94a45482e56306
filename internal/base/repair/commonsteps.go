package repair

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
	StartWriters    = "Start the writers"
	WriteAgain      = "Have the application write again the undelivered events whose rows were deleted"
	WriteAllAgain   = WriteAgain + ", and the undelivered messages"
)

// Audit returns the step that finds and resends the rows that a slot has missed. Only the binary has those commands.
func Audit(condition string) Step {
	return Do(condition+", run outbox-relay with the relay's options and this one, and then any resend that it prints", "-verify true")
}

// AlterPublication returns the step that changes what the relay's publication sends. Its procedure must link to OwnPublicationPage.
func AlterPublication(statements ...string) Step {
	return Run("If anything else reads this publication, give the relay its own instead (see the link), "+
		"because the change affects every reader. Otherwise", statements...)
}
