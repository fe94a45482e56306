package verify_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// outboxes has the rows a1 and a2 in one table, and b1 and b2 in another.
type outboxes struct {
	*pgtest.DB
	config  verify.DatabaseConfig
	onQuery func(sql string) error // an error fails the query
}

func newOutboxes(t *testing.T) *outboxes {
	t.Helper()
	return outboxesIn(t, pgtest.NewDB(t))
}

func outboxesIn(t *testing.T, db *pgtest.DB) *outboxes {
	t.Helper()
	o := &outboxes{DB: db, onQuery: func(string) error { return nil }}
	for _, table := range []string{"a", "b"} {
		o.Exec(t, fmt.Sprintf(`CREATE TABLE %[1]s (id text, aggregatetype text, aggregateid text, payload text, position bigserial PRIMARY KEY);
			INSERT INTO %[1]s SELECT '%[1]s' || n, 'order', 'key', '' FROM generate_series(1, 2) n`, table))
	}
	setup := ddl.Setup{Name: o.Name, Progress: progress.DefaultProgress, Position: progress.DefaultPosition, Tables: []string{"public.a", "public.b"}}
	statements, setupErr := setup.SQL()
	tables, tablesErr := dbstate.ParseList("public.a,public.b")
	routing, routingErr := pipeline.Options{}.WithRouting(router.DefaultOptions())
	connection, connectionErr := pgx.ParseConfig(o.DSN)
	if err := errors.Join(setupErr, tablesErr, routingErr, connectionErr); err != nil {
		t.Fatal(err)
	}
	for _, sql := range statements {
		o.Exec(t, sql)
	}
	connection.Tracer = o
	o.config.Routing, o.config.Replication.Selection.Where = &routing, "true"
	o.config.Replication.Config = replication.Config{
		Connect: func() (*pgx.ConnConfig, error) { return connection.Copy(), nil },
		Slot:    o.Name,
		Tables:  dbstate.Filter{IncludeTables: tables},
	}
	o.config.Polling = &progress.Config{Dial: o.config.Replication.Dial, Name: o.Name, Progress: setup.Progress, Position: setup.Position}
	return o
}

func (o *outboxes) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if o.onQuery(query.SQL) == nil {
		return ctx
	}
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	return canceled
}

func (*outboxes) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// open takes a snapshot and scans it once, as an audit does before it waits for the relay.
func (o *outboxes) open(t *testing.T) *verify.Database {
	t.Helper()
	database, err := verify.OpenDatabase(t.Context(), o.config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(database.Close)
	if err := database.Scan(t.Context(), func(*verify.Row) error { return nil }); err != nil {
		t.Fatal(err)
	}
	return database
}

func (o *outboxes) requireFailedQueriesReported(t *testing.T, database *verify.Database) {
	t.Helper()
	failEachRequest(t, func(c *countdown) error {
		o.onQuery = func(sql string) error {
			if !strings.HasPrefix(sql, "SELECT") {
				return nil
			}
			return c.next()
		}
		return database.AwaitDelivery(t.Context())
	})
}

func requirePending(t *testing.T, database *verify.Database, want ...string) {
	t.Helper()
	if err := database.AwaitDelivery(t.Context()); err != nil {
		t.Fatal(err)
	}
	var got []string
	err := database.Scan(t.Context(), func(row *verify.Row) error {
		if row.Pending {
			got = append(got, string(row.ID))
		}
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the pending rows are %v, want %v; error: %v", got, want, err)
	}
}

// An absent event is missing only if it is not pending.
func TestRowIsPendingUntilPollingHasRecordedIt(t *testing.T) {
	t.Parallel()
	o := newOutboxes(t)
	requirePending(t, o.open(t), "a1", "a2", "b1", "b2") // the first relay may send them in a snapshot

	o.Exec(t, `UPDATE outbox_relay SET fresh = false; UPDATE outbox_relay SET done = 1 WHERE outbox = 'a'::regclass`)
	o.config.Wait = time.Minute
	database := o.open(t)
	requirePending(t, database, "a2")

	// The audit waits for a running relay, which catches up after the first check.
	o.Exec(t, `UPDATE outbox_relay SET lease_until = now() + '1 hour'`)
	o.onQuery = func(sql string) error {
		if strings.HasPrefix(sql, "SELECT bool_or(lease_until") {
			o.Exec(t, `UPDATE outbox_relay SET done = 2`)
		}
		return nil
	}
	requirePending(t, database)
	o.requireFailedQueriesReported(t, database)
}

func TestRowIsPendingWhileTheSlotOrItsRecoveryCanDeliverIt(t *testing.T) {
	t.Parallel()
	const createSlot = `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`
	o := newOutboxes(t)
	o.Exec(t, `UPDATE outbox_relay SET fresh = false, mode = 'replication'`)
	requirePending(t, o.open(t))
	o.config.Recover = true
	requirePending(t, o.open(t), "a1", "a2", "b1", "b2")

	o.Exec(t, `DELETE FROM a; DELETE FROM b`)
	o.Exec(t, createSlot, o.Name)
	o.Exec(t, `INSERT INTO a VALUES ('a3', 'order', 'key', '')`)
	database := o.open(t)
	requirePending(t, database, "a3")

	o.Exec(t, `INSERT INTO a VALUES ('after the snapshot')`) // its commit flushes the WAL
	o.Exec(t, `SELECT pg_replication_slot_advance($1, pg_current_wal_lsn())`, o.Name)
	requirePending(t, database)

	o.Exec(t, `SELECT pg_create_physical_replication_slot($1)`, start.MarkerName(o.Name)) // the relay's initial snapshot is incomplete
	defer o.Exec(t, `SELECT pg_drop_replication_slot($1)`, start.MarkerName(o.Name))
	requirePending(t, database, "a3")
	o.requireFailedQueriesReported(t, database)
}
