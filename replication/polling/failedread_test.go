package polling_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// failingListing is a tracer that fails one query for a table's writers, and leaves the connection usable.
type failingListing struct {
	left      int           // the query that brings this to zero fails
	continued chan struct{} // closed at the next one
}

func (f *failingListing) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if !strings.HasPrefix(query.SQL, "SELECT virtualtransaction") {
		return ctx
	}
	switch f.left--; f.left {
	case 0:
		canceled, cancel := context.WithCancel(ctx)
		cancel()
		return canceled
	case -1:
		close(f.continued)
	}
	return ctx
}

func (*failingListing) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// An empty list would close the gap of an open transaction. Both reads and audits list the writers, so each of the first queries fails once.
func TestFailedListOfWritersIsNotTakenForAnEmptyOne(t *testing.T) {
	t.Parallel()
	for query := 1; query <= 3; query++ {
		t.Run(fmt.Sprint("query ", query), func(t *testing.T) {
			t.Parallel()
			db := outboxDB(t)
			write(t, begin(t, db), "late")
			db.Exec(t, gapsSQL(2*cursor.FewGaps))
			connection, err := pgx.ParseConfig(db.DSN)
			if err != nil {
				t.Fatal(err)
			}
			listing := &failingListing{left: query, continued: make(chan struct{})}
			connection.Tracer, connection.DefaultQueryExecMode = listing, pgx.QueryExecModeExec
			cfg := config(t, db.DSN, "a")
			cfg.Dial = func(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, connection) }
			r := run(t, cfg, newEvents(), newCollector())
			select {
			case <-r.done:
				if !strings.Contains(fmt.Sprint(r.err), "list the transactions") {
					t.Errorf("got %v, want the query's error", r.err)
				}
			case <-listing.continued:
				t.Error("the failure was ignored")
			case <-time.After(patience):
				t.Error("the writers were not listed")
			}
		})
	}
}

func TestSnapshotIsRepeatedIfItsReadFailsAfterSomeRows(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, insertSQL("", 200)+`UPDATE outbox_relay SET done = 200`)
	cfg := config(t, db.DSN, "a")
	cfg.Before = true
	failing := cfg
	failing.Selection.Where = "1 / (id::int - 100) IS NOT NULL"
	failing.Selection.OrderBy = "0 + 0" // a sort would fail before the first row
	r := run(t, failing, newEvents(), newCollector())
	rows(r).want(t, "1")
	r.awaitFailure(t)
	rows(run(t, cfg, newEvents(), newCollector())).want(t, numbered("", 200)...)
}
