package checkpoint

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// tenantChanger changes the table tenant before one query of the connection that it traces.
type tenantChanger struct {
	t           *testing.T
	admin       *pgx.Conn
	ddl         string
	queriesLeft int
	before      string // that query, once it has been reached
}

func (d *tenantChanger) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if d.queriesLeft--; d.queriesLeft == 0 {
		d.before = query.SQL
		// While the traced transaction has the table locked, nobody can change it.
		_, err := d.admin.Exec(d.t.Context(), `LOCK tenant NOWAIT; `+d.ddl)
		if err != nil && !pgsession.IsLockTimeout(err) {
			d.t.Error(err)
		}
	}
	return ctx
}

func (*tenantChanger) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// A stream that cannot store its progress cannot start a recovery, so a new tenant's events would overtake its older rows.
func TestChangedTableDoesNotLeaveANewStreamWithoutItsCheckpoint(t *testing.T) {
	t.Parallel()
	for _, ddl := range []string{`DROP TABLE tenant`, `ALTER TABLE tenant RENAME TO former`, `ALTER TABLE tenant DROP position`} {
		t.Run(ddl, func(t *testing.T) {
			t.Parallel()
			changeBeforeEachQuery(t, ddl)
		})
	}
}

func changeBeforeEachQuery(t *testing.T, ddl string) {
	t.Helper()
	db, c := checkpointedDB(t)
	admin := db.Connect(t)
	tables, err := dbstate.ParseList("public.outbox,public.tenant")
	if err != nil {
		t.Fatal(err)
	}
	c.Tables, c.Recover, c.Owner = &dbstate.Filter{IncludeTables: tables}, true, "relay"
	var stream Stream
	err = admin.QueryRow(t.Context(), `SELECT lsn::text FROM pg_create_logical_replication_slot(current_database(), 'pgoutput')`).Scan(&stream.Start.Confirmed)
	if err != nil {
		t.Fatal(err)
	}

	for query := 1; ; query++ {
		db.Exec(t, `DROP TABLE IF EXISTS tenant, former; DELETE FROM outbox_relay WHERE outbox <> 'outbox'::regclass`)
		addCheckpointedTable(t, db, "tenant")
		db.Exec(t, `UPDATE outbox_relay SET state = state || '{"publications": "changed"}'`) // so the claim reads each table
		changer := &tenantChanger{t: t, admin: admin, ddl: ddl, queriesLeft: query}
		c.Dial = func(ctx context.Context) (*pgx.Conn, error) {
			traced := admin.Config()
			traced.Tracer = changer
			return pgx.ConnectConfig(ctx, traced)
		}

		s, err := Open(t.Context(), c.Config, stream)
		s.Close()
		switch {
		case err == nil && s.storeErr != nil:
			t.Errorf("before query %d, %.80q: the stream starts without a checkpoint: %v", query, changer.before, s.storeErr)
		case err != nil && (changer.before == "" || errclass.Of(err) != errclass.Transient):
			t.Errorf("before query %d, %.80q: %v", query, changer.before, err)
		}
		if changer.before == "" {
			return
		}
	}
}
