package prune_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// failingQuery is a tracer that fails one query of a table, and leaves the connection usable.
type failingQuery struct {
	table  string
	left   int // queries up to and including the one that fails
	failed string
}

func (f *failingQuery) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if !strings.Contains(query.SQL, pgx.Identifier{"public", f.table}.Sanitize()) {
		return ctx
	}
	if f.left--; f.left != 0 {
		return ctx
	}
	f.failed = query.SQL
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	return canceled
}

func (*failingQuery) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// failEachQuery makes one pass for each query of a table, in which only that query fails.
func (r *rig) failEachQuery(table string, check func(query string, passErr error)) {
	r.t.Helper()
	for n := 1; ; n++ {
		tracer := &failingQuery{table: table, left: n}
		err := r.pass(impatient, r.traced(tracer))
		if tracer.failed == "" {
			if n == 1 {
				r.t.Fatalf("the pass made no query of %s: %v", table, err)
			}
			return
		}
		check(tracer.failed, err)
	}
}

func TestNoFailedProgressQueryReleasesARowThatIsStillNeeded(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a a b c")
	r.recordDeadLetters(r.slot, "{[1,2)}")
	r.addSecondRelay("outbox", 3)
	r.failEachQuery("outbox_relay", func(query string, _ error) {
		if got := r.ids(); got != "1 2 3 4" && got != "1 2 4" {
			t.Fatalf("only the rows %q are left after this query failed: %s", got, query)
		}
	})
	r.want("1 2 4")
}

func TestNoFailedOutboxQueryHidesALateRow(t *testing.T) {
	t.Parallel()
	r := polledRig(t)
	r.exec(`CREATE INDEX ON outbox (position); SELECT setval('outbox_position_seq', 5000); UPDATE outbox_relay SET skipped = '{[1,5000]}'`)
	r.coverAndPass()
	r.exec(`INSERT INTO outbox (id, position) VALUES (7, 7)`)
	r.failEachQuery("outbox", func(query string, passErr error) {
		if passErr == nil {
			t.Fatalf("the relay counts as caught up after this query failed: %s", query)
		}
	})
	r.want("7")
}
