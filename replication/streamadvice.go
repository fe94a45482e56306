package replication

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
)

// The procedures in this file are for a slot whose content cannot be read. None of them is a Remedy, because a program
// that executed their statements would discard events.

// dropAndResend advises to give up a slot, and to send the events from the table.
func dropAndResend(slot string, cause error, details ...string) error {
	return &repair.Procedure{
		Cause:   cause,
		Details: details,
		Steps: []repair.Step{
			repair.Do(repair.StopWALWriters + repair.AndStopPruner),
			repair.Do("Stop all relays of this slot"),
			repair.Run(slotguard.DropWarning+". To accept that", "SELECT pg_drop_replication_slot("+pgsession.Literal(slot)+")"),
			repair.StartOnce("If slot recovery is on, start the relay as usual. Otherwise, to resend the table's rows",
				repair.With("snapshot.mode", "when_needed")),
			repair.Do("If it exits because the publication is still missing, run the statement that it prints, and repeat the previous step"),
			repair.Do(repair.AwaitStreaming),
			repair.Do(repair.StartWriters + ". " + repair.WriteAllAgain),
			repair.Do("Remove the added option, and restart the pruner"),
		},
		Link: repair.UndecodableSlotGuide,
	}
}

// writtenWithoutPublication explains changes that PostgreSQL can never decode, because it uses the catalog of their time.
func writtenWithoutPublication(slot string, cause error) error {
	return human("publication_missing", dropAndResend(slot, cause,
		"Some rows were written while the publication did not exist, so the slot cannot decode them, or send any later event",
		"If "+repair.Option("publication.name")+" was changed, restore the previous value instead of these steps, and nothing is lost"))
}

// AdvanceError is an error whose last step is a call of pg_replication_slot_advance. A caller that tracks the slot's
// position must add its own step.
type AdvanceError struct{ *repair.Procedure }

// Unwrap returns the procedure.
func (e *AdvanceError) Unwrap() error { return e.Procedure }

// skipTransaction advises to skip the transaction that is being read. The server skips one whose commit record starts
// before the confirmed position.
func (s *Stream) skipTransaction(cause error, details ...string) error {
	advance := fmt.Sprintf("SELECT pg_replication_slot_advance(%s, '%s')", pgsession.Literal(s.slot), s.dec.begin.CommitLSN+1)
	return &AdvanceError{Procedure: &repair.Procedure{
		Cause:   cause,
		Details: append(details, "Later events wait in the slot. As a last resort, these steps skip the whole transaction"),
		Steps: []repair.Step{
			repair.Do("Stop all relays of this slot"),
			repair.Run("To move the slot past the transaction, which skips its events", advance),
		},
		Link: repair.UndecodableSlotGuide,
	}}
}

// unreadableStream explains an error of the stream for which the relay knows no repair.
func unreadableStream(reason string, cause error) error {
	return human(reason, &repair.Procedure{
		Cause:   cause,
		Details: []string{"The relay has skipped nothing. Do not drop the slot, which may have the only copy of the unsent events"},
		Steps: []repair.Step{
			repair.Do("Start the relay again. If it reports a lost slot, follow that message"),
			repair.Do("If this error returns, look for its cause in PostgreSQL's log, and in any proxy between the relay and the server"),
		},
		Link: repair.UndecodableSlotGuide,
	})
}
