package replication_test

import (
	"context"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The large rows overflow a batch, and are read again from a second cursor. The planner evaluates
// pause, which lets an update commit between the declarations of the two cursors.
func TestReadRowsOutsideATransactionSeesOneSnapshot(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE sizes AS SELECT n, least(n - 1, 1) * 600000 AS size FROM generate_series(1, 6) n;
		CREATE FUNCTION pause() RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN true; END'`)
	reader, writer := db.Connect(t), db.Connect(t)
	if _, err := writer.Exec(t.Context(), `BEGIN; SELECT pg_advisory_xact_lock(1); UPDATE sizes SET size = size + 1`); err != nil {
		t.Fatal(err)
	}
	bytes, done := 0, make(chan error, 1)
	go func() {
		rel := &schema.Relation{Name: "sizes", Columns: make([]schema.Column, 1)}
		done <- replication.ReadRows(t.Context(), reader, rel, `SELECT repeat('x', size) FROM sizes WHERE pause()`, func(row []schema.Datum) error {
			bytes += len(row[0].Bytes)
			return nil
		})
	}()
	wait.Until(t, testTimeout, "the first cursor is being planned", func(ctx context.Context) error {
		return writer.QueryRow(ctx, `SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))`).Scan()
	})
	if _, err := writer.Exec(t.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil || bytes != 5*600_000 {
		t.Errorf("read %d bytes: %v", bytes, err)
	}
}
