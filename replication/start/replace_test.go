package start_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// The event is in neither the snapshot nor the recreated slot, so the marker has its only copy.
func TestMarkerStaysUntilTheSlotHasItsEvents(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	cfg := config(t, db)
	cfg.Snapshot = start.Initial
	first, err := open(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	db.Exec(t, `INSERT INTO outbox VALUES (1)`)
	dropSlot(t, db)
	db.Exec(t, `SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`)
	if err := first.FinishSnapshot(within(t)); err == nil {
		t.Fatal("the snapshot was finished although the slot lacks an event")
	}
	first.Close()

	second, err := open(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := second.FinishSnapshot(within(t)); err != nil {
		t.Fatal(err)
	}
	second.Close()
	wantWaiting(t, db, "1")
}
