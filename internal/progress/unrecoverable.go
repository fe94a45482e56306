package progress

import (
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

const incompleteRecoveryGuide = "docs/recovery.md#when-recovery-cannot-be-complete"

// resendReused introduces Store.Repair.
const resendReused = "To raise the sequence and send every row from the first reused position, including duplicates and possibly out of order"

// Unrecoverable is the error that exits with code 3, with the steps after which the relay continues.
func (s Store) Unrecoverable(row *Row, cause RecoveryCause, found Obstacle) error {
	label := cause
	if cause == SlotRecreated || cause == RowsNotStreamed {
		label = SlotLost
	}
	readable := row.State.Unchecked == nil && (cause == SlotRecreated || cause == RowsNotStreamed)
	const sendRemaining = "To let the next start send what the outbox still has"

	var procedure *repair.Procedure
	switch {
	case found.Repair != "" && readable:
		procedure = s.repairSequenceOrKeepSlot(found.Repair)
	case found.Repair != "":
		procedure = recoverByPolling(repair.Run(resendReused, found.Repair))
	case readable && cause == SlotRecreated:
		procedure = s.keepMovedSlot()
	case readable:
		procedure = s.keepIncompleteSlot()
	case row.State.Unchecked != nil:
		procedure = recoverByPolling(repair.Run(sendRemaining, s.acceptUncheckedSQL(row)))
	default:
		procedure = recoverByPolling(repair.Run(sendRemaining, s.toPollingSQL(cause)))
	}
	procedure.Cause = errclass.Human.Problem(string(label), "replication slot %q %s, and automatic recovery could miss events", s.Relay, causeText[cause])
	details := []string{"Reason: " + found.Reason}
	if found.Repair != "" {
		details = append(details, "Raising the sequence by hand hides the rows with reused positions, and does not send them")
	}
	if found.Notice != "" {
		details = append(details, found.Notice)
	}
	procedure.Details = append(details, procedure.Details...)
	procedure.Link = incompleteRecoveryGuide
	return procedure.Problem()
}

// recoverByPolling surrounds a statement after which the relay polls until it has a new slot.
func recoverByPolling(fix repair.Step) *repair.Procedure {
	return repair.WhilePolling(fix, repair.Do("Start the relay, and wait until it "+repair.ModeSignal))
}

// The remaining procedures are for a readable slot, which has the only copy of an event whose row was deleted. Such a writer's
// steps never lead through polling, after which the stream's filter would discard those events.

const keepSlot = "Do not drop the slot, which may have the only copy of some events"

const olderEventLast = "A resend can leave a key on an older event if its newest row was deleted"

func withoutRecovery() repair.Options { return repair.With("slot.recover", "false") }

func keepRecoveryOff() string {
	return "Keep " + repair.Setting("slot.recover", "false") + " in the options; remove it only " + repair.IfRowsAreKept
}

func snapshotFirst() repair.Options { return withoutRecovery().With("snapshot.mode", "always") }

// throughSnapshot appends the steps that follow a start with snapshotFirst.
func throughSnapshot(steps ...repair.Step) []repair.Step {
	return append(steps,
		repair.Do(repair.AwaitStreaming),
		repair.Do(repair.WriteAgain+", if the slot lacked any"),
		repair.Do("Remove "+repair.Option("snapshot.mode")+", and restart the pruner. "+keepRecoveryOff()),
	)
}

func (s Store) repairSequenceOrKeepSlot(statement string) *repair.Procedure {
	return &repair.Procedure{
		Steps: []repair.Step{
			repair.Do(`If any writer deletes its rows, skip to "Deleted rows", because the next step can discard the events that only the slot has`),
			repair.Run(resendReused, statement),
			repair.Do("Start the relay"),
		},
		Alternatives: throughSnapshot(
			repair.Run("Deleted rows: instead of these steps, stop the pruner or any other cleanup job. To accept the slot", s.ForgetLimitSQL()),
			repair.StartOnce(olderEventLast+". To resend the table's rows, possibly out of order, and then the slot's events", snapshotFirst()),
		),
	}
}

// keepMovedSlot takes a snapshot first. The slot's events are newer than those that it has skipped, so they must come last.
func (s Store) keepMovedSlot() *repair.Procedure {
	return &repair.Procedure{
		Details: []string{keepSlot},
		Steps: throughSnapshot(
			repair.Do("Stop the pruner or any other cleanup job"),
			repair.Run("To accept the slot", s.ForgetLimitSQL()),
			repair.StartOnce("If Debezium has read the slot, omit "+repair.Option("snapshot.mode")+" here. "+
				olderEventLast+". To resend the table's rows before the slot's events", snapshotFirst()),
		),
	}
}

// keepIncompleteSlot streams the slot, and then sends the rows that have bypassed it.
func (s Store) keepIncompleteSlot() *repair.Procedure {
	return &repair.Procedure{
		Details: []string{keepSlot},
		Steps: []repair.Step{
			repair.Do(repair.StopWriters + repair.AndStopPruner),
			repair.Do("Publish any outbox table that the publication lacks"),
			repair.Run("To accept the slot", s.ForgetLimitSQL()),
			repair.StartOnce("To send the slot's events", withoutRecovery()),
			repair.Do("Let the relay catch up. " + repair.StartWriters + " only then. If it exits instead, follow its new message"),
			repair.Audit(olderEventLast + ". If the table has rows"),
			repair.Do(repair.WriteAgain + ", if the slot lacked any"),
			repair.Do("Restart the pruner. " + keepRecoveryOff()),
		},
	}
}
