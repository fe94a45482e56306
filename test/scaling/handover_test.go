package scaling_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// The old relay's checkpoint has a gap for the open transaction. The move changes the table's publications, so the new
// relay cannot rule out that the stream left that row out, and sends the rows after it again.
func TestTransactionThatSpansAMoveDuplicatesOnlyLaterEvents(t *testing.T) {
	t.Parallel()
	f := newFleet(t, exactlyOnce)
	first, second := beforeSplit(f)
	f.stopWriting("billing")
	earlier := f.committed()
	f.startWriting(first.db, "billing")
	conn := first.db.Connect(t)
	_, err := conn.Exec(f.context(), `BEGIN; INSERT INTO `+movingTable+` (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '`+aggregateType+`', 'slow-writer', 'Changed', '{"version": 1}')`)
	must(t, err)
	f.awaitDelivery()
	first.stop()
	_, err = conn.Exec(f.context(), "COMMIT")
	must(t, err)

	moveTable(first, second, "")
	resume(f, first, second)
	report := f.judge()
	must(t, report.AtLeastOnce())
	for _, repeat := range report.Repeated {
		if slices.ContainsFunc(earlier, func(event judge.Committed) bool { return event.ID == repeat.ID }) {
			t.Errorf("event %s precedes the open transaction, but was sent again", repeat.ID)
		}
	}
}

// Only the moving table's writers pause, as step 2 advises for a move without duplicates.
func TestDrainedTableMovesWithoutDuplicates(t *testing.T) {
	t.Parallel()
	for _, p := range []profile{streaming, exactlyOnce} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, p)
			first, second := beforeSplit(f)
			drainAndMove := func(from, to *relay, running ...*relay) {
				moveTable(from, to, drainAndStop(from, to))
				resume(f, running...)
				f.startWriting(first.db, "billing")
			}
			drainAndMove(first, second, first, second)
			drainAndMove(second, first, first)
			must(t, f.judge().ExactlyOnce())
		})
	}
}
