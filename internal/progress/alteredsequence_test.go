package progress_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// ALTER SEQUENCE commits without waiting for readers, and empties the file that they have opened.
func TestSequenceThatIsAlteredDuringAStatementKeepsItsValue(t *testing.T) {
	t.Parallel()
	const awaitReaderSQL = `SET statement_timeout = '1min'; DO $$ BEGIN
		WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))) LOOP
			PERFORM pg_sleep(0.01);
		END LOOP; END $$`
	for change, want := range map[string]int64{"RESTART WITH 1000": 999, "AS bigint": 10} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			db := newDB(t)
			db.Exec(t, `CREATE TABLE events (id text, position serial PRIMARY KEY);`+insertEvents("old", 10))
			reader, admin := db.Connect(t), db.Connect(t)
			var oid uint32
			if err := admin.QueryRow(t.Context(), `SELECT 'events'::regclass::oid FROM pg_advisory_lock(1)`).Scan(&oid); err != nil {
				t.Fatal(err)
			}
			table, err := cursor.Describe(t.Context(), reader, store.Position, oid)
			if err != nil {
				t.Fatal(err)
			}

			var got *int64
			read := make(chan error)
			go func() { // the advisory lock pauses the statement after it has opened the sequence
				read <- reader.QueryRow(t.Context(), table.SQL(`SELECT $last FROM pg_advisory_lock(1)`)).Scan(&got)
			}()
			for _, sql := range []string{awaitReaderSQL, `ALTER SEQUENCE ` + table.Sequence + ` ` + change, `SELECT pg_advisory_unlock(1)`} {
				if _, err := admin.Exec(t.Context(), sql); err != nil {
					t.Error(err)
				}
			}
			switch err := <-read; {
			case err != nil:
				t.Error(err)
			case got == nil:
				t.Errorf("the sequence has no value, want %d", want)
			case *got != want:
				t.Errorf("the sequence is at %d, want %d", *got, want)
			}
		})
	}
}
