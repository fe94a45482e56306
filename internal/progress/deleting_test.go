package progress_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	numberedOutbox = `CREATE TABLE outbox (payload text, position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY)`
	plainOutbox    = `CREATE TABLE outbox (payload text)`
	keepRows       = `INSERT INTO outbox SELECT 'kept' FROM generate_series(1, 100)`
	deleteAtOnce   = `INSERT INTO outbox SELECT 'deleted' FROM generate_series(1, 10); DELETE FROM outbox WHERE payload = 'deleted'`
	rollBack       = `BEGIN; INSERT INTO outbox SELECT 'aborted' FROM generate_series(1, 50); ROLLBACK`
	pruneToOneRow  = `DELETE FROM outbox WHERE position < 100`
	prunerHasRun   = `CREATE TABLE outbox_pruner AS SELECT 'public.outbox' AS name`
)

// findDeleting waits until the statistics count a number of deletions, and returns the evidence or "".
func findDeleting(t *testing.T, db *pgtest.DB, conn *pgx.Conn, deletions int) string {
	t.Helper()
	wait.Until(t, time.Minute, "the statistics count the deletions", func(ctx context.Context) error {
		var counted int
		err := conn.QueryRow(ctx, `SELECT coalesce(sum(n_tup_del), 0) FROM pg_stat_user_tables`).Scan(&counted)
		if err == nil && counted < deletions {
			err = fmt.Errorf("they count %d", counted)
		}
		return err
	})
	tables, err := dbstate.ParseList(`public\.outbox\d*`)
	if err != nil {
		t.Fatal(err)
	}
	cfg := progress.Config{Name: db.Name, Position: "position", Tables: &dbstate.Filter{IncludeTables: tables},
		Progress: dbstate.Name{Schema: "public", Table: "outbox_relay"}}
	found, err := progress.FindDeleting(t.Context(), conn, &cfg, dbstate.Name{Schema: "public", Table: "outbox_pruner"})
	if err != nil {
		t.Fatal(err)
	}
	if found == nil {
		return ""
	}
	return found.Error()
}

func TestFindDeleting(t *testing.T) {
	t.Parallel()
	const partitioned = numberedOutbox + ` PARTITION BY HASH (position); CREATE TABLE part PARTITION OF outbox FOR VALUES WITH (MODULUS 1, REMAINDER 0)`
	for _, test := range []struct {
		name      string
		history   []string
		deletions int
		session   string // runs in the session that looks
		other     string // leaves a transaction open in another one
		want      bool
	}{
		{name: "new table", history: []string{numberedOutbox}},
		{name: "rollbacks", history: []string{numberedOutbox, rollBack}},
		{name: "truncated", history: []string{numberedOutbox, keepRows, `TRUNCATE outbox`}},
		{name: "pruned to one row", history: []string{numberedOutbox, keepRows, pruneToOneRow}, deletions: 99},
		{name: "pruned, then rollbacks", history: []string{numberedOutbox, keepRows, pruneToOneRow, rollBack}, deletions: 99},
		{name: "pruned, with an open writer", history: []string{numberedOutbox, keepRows, pruneToOneRow}, deletions: 99, other: keepRows},
		{name: "pruned around a dead letter", history: []string{numberedOutbox, keepRows, pruneToOneRow + ` AND position > 1`}, deletions: 98},
		{name: "emptied by the pruner", history: []string{plainOutbox, keepRows, prunerHasRun, `DELETE FROM outbox`}, deletions: 100},
		{name: "nightly cleanup", history: []string{numberedOutbox, keepRows, `DELETE FROM outbox WHERE position < 90`}, deletions: 89},
		{name: "nightly cleanup without positions", history: []string{plainOutbox, keepRows, `DELETE FROM outbox WHERE ctid < '(0,90)'`}, deletions: 89},
		{name: "nightly cleanup, locked", history: []string{numberedOutbox, keepRows, pruneToOneRow}, deletions: 99, other: `LOCK outbox`},
		{name: "rows hidden by a policy", history: []string{numberedOutbox, keepRows, pruneToOneRow, `ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`},
			deletions: 99, session: `SET ROLE pg_read_all_data`},
		{name: "dead letter, then rollbacks", history: []string{numberedOutbox, keepRows, pruneToOneRow + ` AND position > 1`, rollBack}, deletions: 98},
		{name: "emptied by a pruner with its own role", history: []string{plainOutbox, keepRows, prunerHasRun, `DELETE FROM outbox`},
			deletions: 100, session: `SET ROLE pg_signal_backend`},

		// The statistics cannot tell these from a cleanup, so only a relay that sees a deletion reports them.
		{name: "with leftover rows", history: []string{numberedOutbox, keepRows, deleteAtOnce}, deletions: 10},
		{name: "beside the pruner", history: []string{numberedOutbox, prunerHasRun, deleteAtOnce}, deletions: 10},

		{name: "deleting writer", history: []string{numberedOutbox, deleteAtOnce}, deletions: 10, want: true},
		{name: "without positions", history: []string{plainOutbox, deleteAtOnce}, deletions: 10, want: true},
		{name: "with a new position column", deletions: 10, want: true,
			history: []string{plainOutbox, deleteAtOnce, `ALTER TABLE outbox ADD position bigint GENERATED ALWAYS AS IDENTITY UNIQUE`}},
		{name: "partitioned", history: []string{partitioned, deleteAtOnce}, deletions: 10, want: true},
		{name: "beside another table's pruner", deletions: 10, want: true,
			history: []string{numberedOutbox, prunerHasRun, `UPDATE outbox_pruner SET name = 'billing.outbox'`, deleteAtOnce}},
		{name: "without SELECT", history: []string{numberedOutbox, deleteAtOnce}, deletions: 10, session: `SET ROLE pg_signal_backend`, want: true},
		{name: "locked", history: []string{numberedOutbox, deleteAtOnce}, deletions: 10, other: `LOCK outbox`, want: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			for _, sql := range test.history {
				db.Exec(t, sql)
			}
			conn := db.Connect(t)
			if _, err := db.Connect(t).Exec(t.Context(), "BEGIN; "+test.other); err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Exec(t.Context(), test.session); err != nil {
				t.Fatal(err)
			}
			if got := findDeleting(t, db, conn, test.deletions); (got != "") != test.want {
				t.Errorf("the evidence is %q, want any: %t", got, test.want)
			}
		})
	}
}

// queryCounter is a pgx.QueryTracer.
type queryCounter struct{ queries int }

func (c *queryCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	c.queries++
	return ctx
}

func (*queryCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestFindDeletingAmongManyTables(t *testing.T) {
	t.Parallel()
	const tables, perTransaction = 1000, 100
	db := pgtest.NewDB(t)
	var script strings.Builder
	for n := 1; n <= tables; n++ {
		script.WriteString(strings.ReplaceAll(numberedOutbox+";"+keepRows+";"+pruneToOneRow+";", "outbox", fmt.Sprint("outbox", n)))
		if n%perTransaction == 0 {
			db.Exec(t, script.String())
			script.Reset()
		}
	}
	config, err := pgx.ParseConfig(db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	counter := new(queryCounter)
	config.Tracer = counter
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context()) //nolint:errcheck // it has only read
	findDeleting(t, db, conn, 99*tables)
	counter.queries = 0
	began := time.Now()
	if got := findDeleting(t, db, conn, 0); got != "" || counter.queries > tables/10 {
		t.Errorf("the evidence is %q, after %d queries", got, counter.queries)
	}
	t.Logf("%d queries took %s", counter.queries, time.Since(began))
	db.Exec(t, numberedOutbox+";"+deleteAtOnce)
	if got := findDeleting(t, db, conn, 99*tables+10); !strings.Contains(got, "public.outbox ") {
		t.Errorf("the evidence is %q", got)
	}
}

func TestFindDeletingReadsFewRowsOfLargeTable(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.SharedSince(t, 15)) // for pg_stat_force_next_flush
	db.Exec(t, numberedOutbox+` WITH (autovacuum_enabled = false);
		INSERT INTO outbox SELECT 'kept' FROM generate_series(1, 300000); DELETE FROM outbox WHERE position <= 150000`)
	const readSQL = `SELECT seq_tup_read + pg_stat_get_tuples_returned('outbox_pkey'::regclass) FROM pg_stat_user_tables WHERE relname = 'outbox'`
	conn := db.Connect(t)
	findDeleting(t, db, conn, 150_000)
	read := func() (rows int) {
		for _, sql := range []string{`SELECT 0 FROM pg_stat_force_next_flush()`, readSQL} {
			if err := conn.QueryRow(t.Context(), sql).Scan(&rows); err != nil {
				t.Fatal(err)
			}
		}
		return rows
	}
	before := read()
	if got := findDeleting(t, db, conn, 0); got != "" {
		t.Errorf("the evidence is %q", got)
	}
	if rows := read() - before; rows > 10 {
		t.Errorf("the check read %d rows", rows)
	}
	db.Exec(t, `DELETE FROM outbox`)
	if findDeleting(t, db, conn, 300_000) == "" {
		t.Error("no evidence for a table with only dead rows")
	}
}
