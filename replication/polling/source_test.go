package polling_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// outboxDB has a table public.outbox with a text id, and its set-up.
func outboxDB(t *testing.T) *pgtest.DB {
	t.Helper()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id text PRIMARY KEY, payload text)`)
	setUp(t, db, standard("public.outbox"))
	return db
}

// writer is a connection or a transaction.
type writer interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

func write(t *testing.T, w writer, ids ...string) {
	t.Helper()
	for _, id := range ids {
		if _, err := w.Exec(t.Context(), `INSERT INTO outbox (id) VALUES ($1)`, id); err != nil {
			t.Fatal(err)
		}
	}
}

// await waits until a query answers true.
func await(t *testing.T, db *pgtest.DB, sql string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn := db.Connect(t)
	defer conn.Close(ctx) //nolint:errcheck // nothing to commit; pgtest.Buffers waits until no connection is left
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		var yes bool
		if err := conn.QueryRow(ctx, sql).Scan(&yes); err != nil {
			t.Fatalf("waiting for %s: %v", sql, err)
		}
		if yes {
			return
		}
	}
}

func TestRowsComeInOrderAndOnce(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	write(t, db.Connect(t), "1", "2")
	r := run(t, config(t, db.DSN, "a"), newEvents(), newCollector())
	rows(r).want(t, "1", "2")
	write(t, db.Connect(t), "3")
	rows(r).want(t, "3")
	r.end(t, true)

	write(t, db.Connect(t), "4")
	r = run(t, config(t, db.DSN, "b"), newEvents(), newCollector())
	rows(r).want(t, "4") // and nothing again, nor a wait for the lease
	r.end(t, true)
}

// Rows that wait at a start are no gap, which would be searched again at each read.
func TestBacklogIsNoGap(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	write(t, db.Connect(t), "1", "2", "3", "4")
	db.Exec(t, `ALTER TABLE outbox_relay ADD CHECK (gap_lo = '{}')`)
	cfg := config(t, db.DSN, "a")
	cfg.Batch = 1
	r := run(t, cfg, newEvents(), newCollector())
	rows(r).want(t, "1", "2", "3", "4")
	r.end(t, true)
}

// A transaction that commits late fills the gap that it has left, also when the relay
// was replaced meanwhile; one that rolls back does not hold up what follows.
func TestLateTransaction(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	late, lost := begin(t, db), begin(t, db)
	write(t, late, "late")
	write(t, lost, "lost")
	write(t, db.Connect(t), "1")

	r := run(t, config(t, db.DSN, "a"), newEvents(), newCollector())
	rows(r).want(t, "1")
	r.end(t, true)
	r = run(t, config(t, db.DSN, "b"), newEvents(), newCollector())
	if err := lost.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}
	write(t, db.Connect(t), "2")
	rows(r).want(t, "2")
	if err := late.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows(r).want(t, "late")
	await(t, db, `SELECT gap_lo = '{}' AND done = 4 FROM outbox_relay`)
	r.end(t, true)
}

// So does one that wrote to a partition by its own name.
func TestLateInAPartition(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id text, number bigserial) PARTITION BY LIST (id);
		CREATE TABLE outbox_all PARTITION OF outbox DEFAULT; CREATE INDEX ON outbox (number)`)
	setup := standard("public.outbox")
	setup.Position = "number"
	setUp(t, db, setup)
	late := begin(t, db)
	if _, err := late.Exec(t.Context(), `INSERT INTO outbox_all VALUES ('late')`); err != nil {
		t.Fatal(err)
	}
	write(t, db.Connect(t), "1")
	cfg := config(t, db.DSN, "a")
	cfg.Position = setup.Position
	r := run(t, cfg, newEvents(), newCollector())
	rows(r).want(t, "1")
	await(t, db, `SELECT version > 6 FROM outbox_relay`) // the lease was renewed, and who writes was asked for many times
	if err := late.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows(r).want(t, "late")
	r.end(t, true)
}

// What was not acknowledged comes again from the next relay, which waits for the lease
// of one that was killed.
func TestTakeover(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	h := newCollector()
	h.held = true
	long := config(t, db.DSN, "a")
	long.Lease = 6 * time.Second // so that the next one is there before its end
	first := run(t, long, newEvents(), h)
	write(t, db.Connect(t), "1", "2")
	h.want(t, "1", "2")
	first.end(t, false)

	report := newEvents()
	second := run(t, config(t, db.DSN, "b"), report, newCollector())
	rows(second).want(t, "1", "2")
	if len(report.waits) == 0 || len(report.taken) == 0 {
		t.Fatal("it has not told that it waited and took over")
	}
	if owner := <-report.waits; owner != "a" {
		t.Errorf("waited for %q, want a", owner)
	}
	if owner := <-report.taken; owner != "a" {
		t.Errorf("took over from %q, want a", owner)
	}
	second.end(t, true)
}

// A relay whose row was changed by another learns it at its next look, and sends nothing.
func TestLeaseLost(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	r := run(t, config(t, db.DSN, "a"), newEvents(), newCollector())
	write(t, db.Connect(t), "1")
	rows(r).want(t, "1")
	db.Exec(t, `UPDATE outbox_relay SET version = version - 1`) // as after a failover to an older copy
	write(t, db.Connect(t), "2")
	if <-r.done; r.err == nil {
		t.Fatal("the relay went on")
	}
	select {
	case row := <-rows(r).rows:
		t.Errorf("row %s was handed on without the lease", row)
	default:
	}
}

// A relay that can connect and not read counts as failing, so that it tries again less and less often.
func TestReadThatFailsEachTimeIsNoRecovery(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	write(t, db.Connect(t), "1")
	db.Exec(t, `ALTER TABLE outbox_relay ADD CHECK (version < 2)`) // it may take the lease, and not renew it
	cfg := config(t, db.DSN, "a")
	cfg.Lease = time.Hour // Open must not have to renew it
	r := run(t, cfg, newEvents(), newCollector())
	if <-r.done; r.err == nil || rows(r).ticks != 0 {
		t.Errorf("%d ticks before the error %v", rows(r).ticks, r.err)
	}
}

// Big rows come in small batches: memory does not grow with them.
func TestBigRows(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, `INSERT INTO outbox SELECT n, repeat('x', 100000) FROM generate_series(1, 50) n`)
	cfg := config(t, db.DSN, "a")
	cfg.BatchSize = 250_000
	r := run(t, cfg, newEvents(), newCollector())
	for i := range 50 {
		rows(r).want(t, fmt.Sprint(i+1))
	}
	r.end(t, true)
}

// An application that deletes its event in the transaction that wrote it can never be
// polled, and hears so.
func TestDeletedAtOnce(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	report := newEvents()
	cfg := config(t, db.DSN, "a")
	cfg.Recheck = 50 * time.Millisecond
	r := run(t, cfg, report, newCollector())
	for range 12 {
		db.Exec(t, `BEGIN; INSERT INTO outbox VALUES ('1'); DELETE FROM outbox WHERE id = '1'; COMMIT`)
	}
	select {
	case <-report.vanished:
	case <-time.After(patience):
		t.Error("nobody was told")
	}
	r.end(t, true)
}

// After TRUNCATE … RESTART IDENTITY the positions begin again. What is written then comes, few events or more than
// there were before, whether a relay runs meanwhile or not.
func TestEventsAfterTruncateRestartIdentity(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	cfg := config(t, db.DSN, "a")
	cfg.Recheck = time.Hour // it is noticed at once
	r := run(t, cfg, newEvents(), newCollector())
	writer := db.Connect(t)
	write(t, writer, "1", "2", "3")
	rows(r).want(t, "1", "2", "3")
	db.Exec(t, `BEGIN; TRUNCATE outbox RESTART IDENTITY; INSERT INTO outbox VALUES ('few'); COMMIT`)
	rows(r).want(t, "few")
	db.Exec(t, `BEGIN; TRUNCATE outbox RESTART IDENTITY; INSERT INTO outbox VALUES ('a'), ('b'), ('c'), ('d'), ('e'); COMMIT`)
	rows(r).want(t, "a", "b", "c", "d", "e")
	db.Exec(t, `ALTER SEQUENCE outbox_position_seq MAXVALUE 1000000`) // rewrites it as well, and nothing comes again
	write(t, writer, "f")
	rows(r).want(t, "f")
	r.end(t, true)

	db.Exec(t, `TRUNCATE outbox RESTART IDENTITY`)
	write(t, writer, "x")
	r = run(t, cfg, newEvents(), newCollector())
	rows(r).want(t, "x")
	await(t, db, `SELECT done = 1 AND gap_lo = '{}' FROM outbox_relay`)
	r.end(t, true)
}

// Rows from before the set-up are sent once, if they are wanted, in the order asked for.
func TestRowsFromBefore(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id text PRIMARY KEY, payload text, published_at timestamptz);
		INSERT INTO outbox VALUES ('sent', NULL, now()), ('b', '2', NULL), ('a', '1', NULL)`)
	setUp(t, db, standard("public.outbox"))
	write(t, db.Connect(t), "new")
	cfg := config(t, db.DSN, "a")
	cfg.Before, cfg.Selection = true, dbstate.RowSelection{Where: "published_at IS NULL -- not sent", OrderBy: "payload"}
	for _, want := range [][]string{{"a", "b", "new"}, {"newer"}} {
		r := run(t, cfg, newEvents(), newCollector())
		rows(r).want(t, want...)
		r.end(t, true)
		if len(want) == 3 {
			write(t, db.Connect(t), "newer")
		}
	}
}

func begin(t *testing.T, db *pgtest.DB) pgx.Tx {
	t.Helper()
	tx, err := db.Connect(t).Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return tx
}
