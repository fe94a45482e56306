package prune_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// setUp runs the relay's setup SQL, and then the pruner's again, whose grants depend on it.
func (r *rig) setUp(args ...string) {
	r.t.Helper()
	if err := procs.SetUpPolling(r.ctx(), proctest.Build(r.t, procs.RelayPackage), r.db.DSN, "outbox_relay", args...); err != nil {
		r.t.Fatal(err)
	}
	r.exec(setupSQL(r.t))
}

// pruneTo runs passes until at most rows are left, and requires exactly that many.
func (r *rig) pruneTo(rows int, args ...string) {
	r.t.Helper()
	var left int
	wait.Until(r.t, long, "the table is pruned", func(context.Context) error {
		code := r.once(args...)
		if left = r.count(`SELECT count(*) FROM outbox`); code != 0 || left > rows {
			return fmt.Errorf("exit code %d, %d rows left", code, left)
		}
		return nil
	})
	if left != rows {
		r.t.Fatalf("%d rows are left, want %d", left, rows)
	}
}

func TestUndeliveredRowsBelowTheProgressAreKept(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		sql  string
		rows int
	}{
		"sequence reset": {`SELECT setval('outbox_position_seq', 1, false); ` + insert + `; ` + insert, 1000},
		"late row":       {`INSERT INTO outbox (position) OVERRIDING SYSTEM VALUE VALUES (1)`, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.setUp()
			running := r.relay("-mode", "polling")
			r.pruneTo(0)
			r.exec(`SELECT nextval('outbox_position_seq')`)
			r.exec(insert)
			r.pruneTo(0)
			running.Stop(t)
			r.exec(tt.sql)
			code := r.once("-confirm.timeout", "0s", "-assume.relayed.before", "2999-01-01T00:00:00Z")
			if left := r.count(`SELECT count(*) FROM outbox`); code != 1 || left != tt.rows {
				t.Fatalf("exit code %d with %d rows left, want 1 with %d", code, left, tt.rows)
			}
			r.relay("-mode", "polling")
			r.pruneTo(0)
			if got := r.published(); got < int64(500+tt.rows) {
				t.Errorf("all rows are deleted, but Kafka has only %d events", got)
			}
		})
	}
}

func TestRowsSkippedByANewProgressRowAreKept(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.setUp()
	running := r.relay("-mode", "polling")
	r.pruneTo(0)
	running.Stop(t)
	r.exec(insert + `; DELETE FROM outbox_relay`)
	r.setUp()
	r.relay("-mode", "polling", "-snapshot.mode", "no_data")
	r.exec(insert)
	r.pruneTo(500)
}

func TestPruningContinuesAfterSlotRecovery(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.setUp("-mode", "replication", "-slot.recover")
	running := r.relay("-slot.recover", "-slot.create")
	wait.Until(t, long, "there is a checkpoint", func(ctx context.Context) error {
		return r.conn.QueryRow(ctx, `SELECT FROM outbox_relay WHERE checkpoint_at IS NOT NULL AND NOT fresh`).Scan()
	})
	r.exec(insert)
	r.pruneTo(1) // the anchor
	running.Stop(t)
	wait.Until(t, long, "the slot is dropped", func(ctx context.Context) error {
		_, err := r.conn.Exec(ctx, `SELECT pg_drop_replication_slot('outbox_relay')`)
		return err
	})
	r.exec(insert)
	if code, left := r.once("-confirm.timeout", "0s"), r.count(`SELECT count(*) FROM outbox`); code != 1 || left != 501 {
		t.Fatalf("without the slot: exit code %d with %d rows left, want 1 with 501", code, left)
	}
	r.exec(`UPDATE outbox_pruner SET state = state || '{"system": "0"}'`) // as after a major upgrade
	r.relay("-slot.recover")
	r.exec(insert)
	r.pruneTo(1)
	if got := r.published(); got < 1500 {
		t.Errorf("Kafka has %d of 1500 events", got)
	}
}

func TestThroughPgBouncer(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.setUp()
	pooled := pooler.Start(t, r.db.Server)(r.db.Name)
	r.relay("-mode", "polling")
	r.exec(insert)
	r.pruneTo(0, "-database.url", pooled)
	if locks := r.count(`SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'`); locks != 0 || r.published() != 500 {
		t.Errorf("%d advisory locks remain in the pool; Kafka has %d of 500 events", locks, r.published())
	}
	next := pgtest.DB{DSN: pooled}
	var setting string
	err := next.Connect(t).QueryRow(r.ctx(), `SHOW lock_timeout`, pgx.QueryExecModeSimpleProtocol).Scan(&setting)
	if err != nil || setting != "0" {
		t.Errorf("the pool's next client has lock_timeout %q: %v", setting, err)
	}
}
