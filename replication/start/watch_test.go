package start_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// queryLog records the queries of a connection, and the connection itself.
type queryLog struct {
	conn    *pgx.Conn
	queries []string
}

func (l *queryLog) TraceQueryStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	l.conn = conn
	if !strings.HasPrefix(data.SQL, "BEGIN") && data.SQL != "commit" {
		l.queries = append(l.queries, data.SQL)
	}
	return ctx
}

func (*queryLog) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// replanned returns the queries that did not run with a cached generic plan.
func (l *queryLog) replanned(t *testing.T) (queries []string) {
	t.Helper()
	err := l.conn.QueryRow(t.Context(), `SELECT ARRAY(SELECT unnest($1::text[])
		EXCEPT SELECT statement FROM pg_prepared_statements WHERE generic_plans > 0 AND custom_plans = 0)`, l.queries).Scan(&queries)
	if err != nil {
		t.Fatal(err)
	}
	return queries
}

func TestWatchReusesPlansAndSeesChanges(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable+`; CREATE TYPE kind AS ENUM ('a'); ALTER TABLE outbox ADD kinds kind[] DEFAULT '{a}'; CREATE TABLE child () INHERITS (outbox)`)
	cfg := config(t, db)
	if _, err := open(t, cfg); err != nil {
		t.Fatal(err)
	}
	var log queryLog
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		parsed, err := pgx.ParseConfig(db.DSN)
		if err == nil {
			parsed.Tracer = &log
		}
		return parsed, err
	}
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	var samples []start.Sample
	start.Watch(ctx, cfg, time.Minute, func(s start.Sample) {
		if s.Err != nil {
			t.Fatal(s.Err)
		}
		switch samples = append(samples, s); len(samples) {
		case 3:
			if queries := log.replanned(t); len(queries) > 0 || len(log.queries) == 0 {
				t.Errorf("%d queries are planned for each sample: %q", len(queries), queries)
			}
			db.Exec(t, `ALTER PUBLICATION outbox DROP TABLE child`)
		case 4:
			cancel()
		}
		log.queries = nil
	})
	if len(samples) != 4 {
		t.Fatalf("got %d samples, want 4", len(samples))
	}
	if diff := cmp.Diff(samples[0].Facts.Tables, samples[2].Facts.Tables, cmpopts.IgnoreUnexported(start.Table{}, dbstate.Layout{})); diff != "" || samples[2].Tables != nil {
		t.Errorf("prepared queries report the problem %v, and these differences:\n%s", samples[2].Tables, diff)
	}
	wantProblem(t, samples[3].Tables, errclass.Configuration, "publication_shape", "public.child")
}
