package prune_test

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// A statement that does not name the partition key locks the table and then every partition.
func TestRemovalDoesNotDeadlockWithWriters(t *testing.T) {
	t.Parallel()
	const (
		write   = `DELETE FROM outbox WHERE id = 0`
		waiting = `SELECT count(*) = $1 FROM pg_locks l JOIN pg_database d ON d.oid = l.database WHERE NOT granted AND datname = current_database()`
	)
	for _, action := range []prune.PartitionAction{prune.Drop, prune.Detach} {
		t.Run(string(action), func(t *testing.T) {
			t.Parallel()
			r := started(t, pgtest.NewDB(t), partitionedDDL)
			r.exec(`INSERT INTO outbox VALUES (1, current_date - 10)`)
			r.settle()
			defer r.follow()()
			first, second := r.db.Connect(t), r.db.Connect(t)
			if _, err := first.Exec(r.ctx(), "BEGIN; "+write); err != nil {
				t.Fatal(err)
			}
			ctx, done := r.ctx(), make(chan error, 2)
			pruner := prune.New(r.config(func(c *prune.Config) { c.Partitions, c.LockTimeout = action, time.Minute }))
			go func() { done <- pruner.Run(ctx) }()
			r.until(waiting, 1)
			go func() {
				_, err := second.Exec(ctx, write)
				done <- err
			}()
			r.until(waiting, 2)
			if _, err := first.Exec(ctx, "COMMIT"); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				if err := <-done; err != nil {
					t.Error(err)
				}
			}
			r.wantPartitions("0")
		})
	}
}

// widePages stores one row per page.
const widePages = `ALTER TABLE outbox_10 SET (fillfactor = 10); ALTER TABLE outbox ALTER payload SET DEFAULT repeat('x', 800)`

func TestLargePartitionIsInspectedCompletely(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.NewDB(t), partitionedDDL+"; ALTER TABLE outbox ADD due timestamptz; "+widePages)
	byDue := func(c *prune.Config) { c.Partitions, c.AgeBy, c.TimeColumn = prune.Detach, prune.ByColumn, "due" }
	r.exec(`INSERT INTO outbox (id, created_at, due) SELECT n, current_date - 10, now() + CASE WHEN n = 1025 THEN interval '1 day' ELSE '0' END
		FROM generate_series(1, 2050) n`)
	r.mustPass(byDue)
	r.wantPartitions("0 10")
	r.exec(`DELETE FROM outbox WHERE id = 1025; INSERT INTO outbox (id, created_at, due) VALUES (0, current_date - 10, now() + '1 day')`)
	r.mustPass(byDue)
	r.wantPartitions("0 10")
	r.exec(`DELETE FROM outbox WHERE id = 0`)
	r.mustPass(byDue)
	r.wantPartitions("0")
}

func TestReferencedRowKeepsOnlyItsBatch(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.NewDB(t), tableDDL+` WITH (fillfactor = 10); CREATE TABLE receipts (id bigint REFERENCES outbox)`)
	r.exec(`INSERT INTO outbox (id, payload) SELECT n, repeat('x', 800) FROM generate_series(1, 4) n; INSERT INTO receipts VALUES (1), (3)`)
	stop := r.follow()
	r.refused(r.pass(func(c *prune.Config) { c.BatchPages = 1 }), errclass.Human, "delete the rows of public.receipts")
	stop()
	r.want("1 3")
	r.exec(`DELETE FROM receipts`)
	r.mustPass()
	r.want("")
}
