package start_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// describedTables counts the tables whose comments and privileges are queried.
type describedTables struct{ atomic.Int64 }

func (d *describedTables) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	for _, arg := range query.Args {
		if oids, ok := arg.([]uint32); ok && strings.Contains(query.SQL, "obj_description") {
			d.Add(int64(len(oids)))
		}
	}
	return ctx
}

func (*describedTables) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestRelayOfMessagesDoesNotDescribeEveryPublishedTable(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, twoRows+`; CREATE PUBLICATION outbox FOR ALL TABLES WITH (publish = 'insert');
		DO $$ BEGIN FOR n IN 1..100 LOOP EXECUTE format('CREATE TABLE other_%s (n int)', n); END LOOP; END $$`)
	prefixes, err := dbstate.ParseList("outbox")
	if err != nil {
		t.Fatal(err)
	}
	cfg := config(t, db)
	cfg.Tables, cfg.Messages.Include, cfg.CreateSlot = dbstate.Filter{None: true}, prefixes, true
	var described describedTables
	cfg.Connect = func() (*pgx.ConnConfig, error) {
		parsed, err := pgx.ParseConfig(db.DSN)
		if err == nil {
			parsed.Tracer = &described
		}
		return parsed, err
	}
	mustOpen(t, cfg)
	if got := described.Load(); got == 0 || got >= 100 {
		t.Errorf("%d descriptions, want only those of the default outbox", got)
	}
}
