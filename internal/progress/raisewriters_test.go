package progress_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// writersRig has an administrator's session beside those of the application.
type writersRig struct {
	recoveryRig

	db    *pgtest.DB
	admin *pgx.Conn
}

func newWritersRig(t *testing.T) writersRig {
	t.Helper()
	db := pgtest.NewDB(t)
	r := writersRig{recoveryRig: recoveryRig{t: t, conn: db.Connect(t), holder: db.Connect(t)}, db: db, admin: db.Connect(t)}
	execute(t, r.conn, progress.CreateSQL(store.Table))
	return r
}

// printedRepair returns the statement with which the relay refuses a recovery.
func (r writersRig) printedRepair() string {
	r.t.Helper()
	refusal := r.refuse()
	if refusal == nil {
		r.t.Fatal("the relay accepts the sequence")
	}
	return printed.SQL(r.t, refusal.Error())
}

// startRepair returns once the statement waits for a writer. It extends the lock timeout, which a busy machine could reach.
func (r writersRig) startRepair(sql string) (finish func() error) {
	r.t.Helper()
	return r.db.StartBlocked(r.t, r.admin, strings.ReplaceAll(sql, "'"+repair.LockTimeout+"'", "'1min'"))
}

func (r writersRig) requirePending(want int) {
	r.t.Helper()
	var pending int
	r.must(r.conn.QueryRow(r.t.Context(), `SELECT count(*) FROM events, outbox_relay WHERE id LIKE 'new%' AND position > done`).Scan(&pending))
	if pending != want {
		r.t.Errorf("polling would send %d of the %d new rows", pending, want)
	}
}

func TestRepairSeesTheWriteThatItWaitedFor(t *testing.T) {
	t.Parallel()
	r := newWritersRig(t)
	for _, level := range []string{"read committed", "repeatable read", "serializable"} {
		t.Log(level)
		execute(t, r.admin, `SET default_transaction_isolation = '`+level+`'`)
		r.storeCheckpoint()
		execute(t, r.conn, continueAfter(5))
		sql := r.printedRepair()
		execute(t, r.holder, `BEGIN;`+insertEvents("new", 1))
		finish := r.startRepair(sql)
		execute(t, r.holder, `COMMIT`)
		r.must(finish())
		r.requirePending(1)

		// Under a stream, the repair only raises the sequence.
		table, err := cursor.Describe(t.Context(), r.conn, store.Position, r.load()[0].OID)
		r.must(err)
		execute(t, r.holder, `BEGIN; INSERT INTO events VALUES ('copied', 50)`)
		finish = r.startRepair(table.RaiseSQL())
		execute(t, r.holder, `COMMIT`)
		r.must(finish())
		var next int
		if r.must(r.conn.QueryRow(t.Context(), `SELECT nextval('events_position_seq')`).Scan(&next)); next != 51 {
			t.Errorf("%s: the position after 50 is %d", level, next)
		}
	}
}

func TestRepairRejectsATransactionWithAnOlderSnapshot(t *testing.T) {
	t.Parallel()
	r := newWritersRig(t)
	r.storeCheckpoint()
	execute(t, r.conn, continueAfter(5))
	sql := r.printedRepair()
	execute(t, r.admin, `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT`)
	execute(t, r.holder, insertEvents("new", 1))
	if _, err := r.admin.Exec(t.Context(), sql); err == nil || !strings.Contains(err.Error(), "ISOLATION LEVEL") {
		t.Fatalf("got %v, want an error about the isolation level", err)
	}
	execute(t, r.admin, `ROLLBACK;`)
	execute(t, r.admin, sql)
	r.requirePending(1)
}

func TestWideningRepairDoesNotDeadlockWithWriters(t *testing.T) {
	t.Parallel()
	const (
		narrowSequence = `ALTER SEQUENCE events_position_seq AS int;`
		narrowColumn   = `ALTER TABLE events ALTER position TYPE int;` + narrowSequence
	)
	for name, test := range map[string]struct{ narrow, before, after string }{
		"sequence":                        {narrow: narrowSequence, before: insertEvents("new", 1)},
		"column":                          {narrow: narrowColumn, before: insertEvents("new", 1)},
		"column, writer that reads first": {narrow: narrowColumn, before: `SELECT FROM events`, after: insertEvents("new", 1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newWritersRig(t)
			r.storeCheckpoint()
			execute(t, r.conn, test.narrow+continueAfter(1<<31-2)+insertEvents("last", 1)+continueAfter(1))
			sql := r.printedRepair()
			if !strings.Contains(sql, "AS bigint") {
				t.Fatalf("the repair does not widen: %s", sql)
			}
			execute(t, r.holder, `BEGIN;`+test.before)
			finishRepair := r.startRepair(sql)
			finishWriter := r.db.StartBlocked(t, r.db.Connect(t), insertEvents("newer", 1))
			execute(t, r.holder, test.after+`COMMIT`)
			r.must(errors.Join(finishRepair(), finishWriter()))
			r.requirePending(2)
		})
	}
}
