package scaling_test

import "testing"

// An operator pastes the manual's commands for a second database, and forgets to change the slot's name.
func TestCommandsLeaveTheSlotOfAnotherDatabaseAlone(t *testing.T) {
	t.Parallel()
	f := newFleet(t, deletingWriters) // the slot has the only copy of each event
	first := f.firstRelay(f.newServer(), "acme.outbox")
	first.setUp()
	first.start()
	f.startWriting(first.db, "acme")
	other := first.another(secondName, f.newDatabase(first.db.Server, "globex"), "public.outbox").terminal()

	// Every slot has confirmed the position 0/0, so the loop waits only if it does not see this one.
	requireWords(t, other.follow(drainSlot, "pg_current_wal_insert_lsn()", "pg_lsn(0)", "sleep 1", "echo waiting; exit"), "waiting")

	first.stop()
	f.awaitWrites()
	drops := []snippet{
		{"postgresql.md", "Before a major upgrade", 0},
		{"polling.md", "To the WAL and back", 3},
		{"design/setup.md", "A slot without its publication", 0},
	}
	for _, drop := range drops {
		requireWords(t, other.follow(drop), "(0 rows)")
	}
	first.start()
	must(t, f.judge().ExactlyOnce())

	first.stop()
	for _, drop := range drops {
		first.terminal().follow(drop)
		first.db.Exec(t, `SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`) // fails unless it was dropped
	}
}
