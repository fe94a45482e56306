package progress_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// ALTER SEQUENCE commits without waiting for readers, and empties the file that they have opened.
func TestSequenceThatIsAlteredDuringAStatementKeepsItsValue(t *testing.T) {
	t.Parallel()
	const awaitReaderSQL = `SET statement_timeout = '1min'; DO $$ BEGIN
		WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))) LOOP
			PERFORM pg_sleep(0.01);
		END LOOP; END $$`
	// A checkpoint would delete the old file, and other tests cause checkpoints when they drop their databases.
	server := pgtest.New(t, pgserver.Config{})
	for change, want := range map[string]int64{"RESTART WITH 1000": 999, "AS bigint": 10} {
		t.Run(change, func(t *testing.T) {
			db := pgtest.CreateDB(t, server)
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

			delivered := &cursor.Cursor{Done: 10}
			seen, err := table.Observe(t.Context(), reader, delivered, cursor.Shallow)
			if err != nil {
				t.Fatal(err)
			}
			read := make(chan error)
			go func() { // the advisory lock pauses the statement after it has opened the sequence
				read <- reader.QueryRow(t.Context(), table.SQL(`SELECT coalesce($last, $1::int8) FROM pg_advisory_lock(1)`), cursor.Unreadable).Scan(&seen.Last)
			}()
			for _, sql := range []string{awaitReaderSQL, `ALTER SEQUENCE ` + table.Sequence + ` ` + change, `SELECT pg_advisory_unlock(1)`} {
				if _, err := admin.Exec(t.Context(), sql); err != nil {
					t.Error(err)
				}
			}
			if err := <-read; err != nil || seen.Last != cursor.Unreadable {
				t.Fatalf("the statement has read %d, %v; want it to meet the emptied file", seen.Last, err)
			}
			reset, err := table.Check(t.Context(), reader, delivered, seen.Now, seen)
			if reset != nil || err != nil || seen.Last != want {
				t.Errorf("the sequence is at %d, want %d; the reset is %v, %v", seen.Last, want, reset, err)
			}
		})
	}
}

func TestSequenceIsReadWithoutThePrivilegeForItsFunction(t *testing.T) {
	t.Parallel()
	db := newDB(t)
	db.Exec(t, `CREATE TABLE events (id text, position serial PRIMARY KEY);`+insertEvents("old", 10)+
		`; REVOKE EXECUTE ON FUNCTION pg_sequence_last_value FROM PUBLIC`)
	conn := db.Connect(t)
	execute(t, conn, `SET ROLE pg_read_all_data`)
	var oid uint32
	if err := conn.QueryRow(t.Context(), `SELECT 'events'::regclass::oid`).Scan(&oid); err != nil {
		t.Fatal(err)
	}
	table, err := cursor.Describe(t.Context(), conn, store.Position, oid)
	if err != nil {
		t.Fatal(err)
	}
	if seen, err := table.Observe(t.Context(), conn, &cursor.Cursor{Done: 10}, cursor.Shallow); err != nil || seen.Last != 10 {
		t.Errorf("got %+v, %v; want the sequence at 10", seen, err)
	}
}

// The errors are those of PostgreSQL 15 for a sequence that is altered during a read.
func TestReplacedSequenceFileIsRetried(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		err     pgconn.PgError
		retried bool
	}{
		{pgconn.PgError{Code: "XX001", File: "md.c", Message: "could not read block 0"}, true},
		{pgconn.PgError{Code: "58P01", File: "md.c", Message: "could not open file"}, true},
		{pgconn.PgError{Code: "XX001", File: "bufmgr.c", Message: "invalid page in block 7"}, false},
	} {
		if err := pinnedsql.Classify(&test.err); (errclass.Reason(err) == pinnedsql.ReasonChanged) != test.retried {
			t.Errorf("%v has the reason %s", err, errclass.Reason(err))
		}
	}
}
