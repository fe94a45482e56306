package polling_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// A full batch says nothing about the gaps after its last row. If they were closed, the relay would send their
// rows only when it searches for late rows, after newer events.
func TestCommitThatFillsManyBatchesOfGapsKeepsItsOrder(t *testing.T) {
	t.Parallel()
	const gaps = 3 * cursor.FewGaps // so many that every read may close some
	db := outboxDB(t)
	cfg := config(t, db.DSN, "a")
	cfg.Batch = 8
	r := run(t, cfg, newEvents(), newCollector())

	// The first search for late rows precedes any read, and would hide the fault. An unused position makes it run now.
	conn := db.Connect(t)
	execute(t, conn, `SELECT nextval('outbox_position_seq')`)
	write(t, conn, "first")
	rows(r).want(t, "first")
	await(t, db, `SELECT NOT isempty(skipped) FROM outbox_relay`)

	slow := begin(t, db)
	late, early := numbered("late", gaps), numbered("early", gaps)
	for i := range gaps {
		write(t, slow, late[i])
		write(t, conn, early[i])
	}
	rows(r).want(t, early...)

	write(t, slow, "last")
	if err := slow.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows(r).want(t, append(late, "last")...)
	r.end(t, true)
}
