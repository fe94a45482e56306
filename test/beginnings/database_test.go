package beginnings_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const databaseName = "postgres"

// database is a round's PostgreSQL server, in which everything has its default name.
type database struct {
	t      *testing.T
	plan   beginnings.Plan
	server *pgserver.Server
	target string            // the connection string of what is behind the link
	link   *faultproxy.Proxy // through which the programs connect
	conn   *pgx.Conn         // of the superuser, past the link
	tables []beginnings.Table
}

func startDatabase(t *testing.T, plan beginnings.Plan) *database {
	d := &database{t: t, plan: plan}
	d.server = pgtest.New(t, pgserver.Config{Major: majorOf(plan.Seed), Settings: map[string]string{
		"shared_buffers": "16MB",
		"autovacuum":     "off", // it would let new rows fill the space of deleted ones, and some rows have only their storage order
	}})
	d.target = d.server.DSN(databaseName)
	if plan.Pooler {
		d.target = pooler.StartWithReplication(t, d.server, pooler.Transaction)(databaseName)
	}
	d.link, _ = faultproxy.Before(t, d.target)
	d.conn = d.connect()
	t.Cleanup(func() { closeConn(d.conn) })

	d.exec(`CREATE ROLE outbox_relay LOGIN REPLICATION`)
	for _, table := range plan.Tables() {
		d.exec(`CREATE SCHEMA IF NOT EXISTS ` + string(table))
		if plan.Layout != beginnings.Created {
			d.createTable(table, plan.Layout)
		}
	}
	return d
}

// url is the connection string with which a program logs in as a role.
func (d *database) url(role string) string {
	u := url.URL{Scheme: "postgres", User: url.User(role), Host: d.link.Addr(), Path: databaseName, RawQuery: "sslmode=disable"}
	return u.String()
}

func (d *database) connect() *pgx.Conn {
	d.t.Helper()
	conn, err := pgx.Connect(wait.Context(d.t, *waitTimeout), d.server.DSN(databaseName))
	if err != nil {
		d.t.Fatal(err)
	}
	return conn
}

// acceptsLogin is false while a pooler restarts, or still reports the server's last failure.
func (d *database) acceptsLogin() bool {
	ctx, cancel := context.WithTimeout(d.t.Context(), *waitTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, d.target)
	if err != nil {
		return false
	}
	defer closeConn(conn)
	return conn.Ping(ctx) == nil
}

func closeConn(conn *pgx.Conn) {
	conn.Close(context.Background()) //nolint:errcheck // the server may have ended the session
}

func (d *database) restart(mode pgserver.Mode) {
	closeConn(d.conn)
	if err := d.server.Restart(wait.Context(d.t, *waitTimeout), mode); err != nil {
		d.t.Fatal(err)
	}
	d.conn = d.connect()
}

func (d *database) try(conn *pgx.Conn, sql string) error {
	ctx, cancel := context.WithTimeout(d.t.Context(), *waitTimeout)
	defer cancel()
	_, err := conn.Exec(ctx, sql)
	return err
}

func (d *database) execOn(conn *pgx.Conn, sql string) {
	d.t.Helper()
	if err := d.try(conn, sql); err != nil {
		d.t.Fatalf("%.300s: %v", sql, err)
	}
}

func (d *database) exec(sql string) {
	d.t.Helper()
	d.execOn(d.conn, sql)
}

// query returns the only value of a query's result.
func query[T any](d *database, sql string, args ...any) (value T) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), *waitTimeout)
	defer cancel()
	if err := d.conn.QueryRow(ctx, sql, args...).Scan(&value); err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
	return value
}

// sqlState is an error code of PostgreSQL.
type sqlState string

const (
	duplicateObject  sqlState = "42710"
	lockNotAvailable sqlState = "55P03"
)

func hasState(err error, state sqlState) bool {
	failure, found := errors.AsType[*pgconn.PgError](err)
	return found && sqlState(failure.Code) == state
}

func outbox(table beginnings.Table) string { return string(table) + ".outbox" }

func outboxes(tables []beginnings.Table) string {
	var names []string
	for _, table := range tables {
		names = append(names, outbox(table))
	}
	return strings.Join(names, ",")
}

// createTable creates an outbox as an application's own migration would.
func (d *database) createTable(table beginnings.Table, layout beginnings.Layout) {
	const columns = `id uuid NOT NULL, aggregatetype text NOT NULL, aggregateid text NOT NULL, type text NOT NULL, payload jsonb`
	definitions := map[beginnings.Layout]string{
		beginnings.Plain:      `CREATE TABLE %[1]s (%[2]s, PRIMARY KEY (id))`,
		beginnings.Positioned: `CREATE TABLE %[1]s (%[2]s, position bigint GENERATED ALWAYS AS IDENTITY UNIQUE, PRIMARY KEY (id))`,
		beginnings.Partitioned: `CREATE TABLE %[1]s (%[2]s, PRIMARY KEY (id, aggregateid)) PARTITION BY HASH (aggregateid);
			CREATE TABLE %[1]s_0 PARTITION OF %[1]s FOR VALUES WITH (MODULUS 2, REMAINDER 0);
			CREATE TABLE %[1]s_1 PARTITION OF %[1]s FOR VALUES WITH (MODULUS 2, REMAINDER 1)`,
	}
	d.exec(`CREATE SCHEMA IF NOT EXISTS ` + string(table) + `; ` + fmt.Sprintf(definitions[layout], outbox(table), columns))
	d.tables = append(d.tables, table)
}

// createSlot does what a bootstrap script does. A relay may have been faster.
func (d *database) createSlot() {
	if !query[bool](d, `SELECT EXISTS (SELECT FROM pg_publication WHERE pubname = 'outbox_relay')`) {
		tables := "TABLE " + outboxes(d.tables)
		if d.plan.AllTables {
			tables = "ALL TABLES"
		}
		d.exec(`CREATE PUBLICATION outbox_relay FOR ` + tables + ` WITH (publish_via_partition_root = true)`)
	}
	if err := d.try(d.conn, `SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`); err != nil && !hasState(err, duplicateObject) {
		d.t.Fatal(err)
	}
}

// publishByHand does what an application's migration can do for a new table without the relay's help.
func (d *database) publishByHand(table beginnings.Table) {
	d.exec(fmt.Sprintf(`GRANT USAGE ON SCHEMA %s TO outbox_relay; GRANT SELECT ON %s TO outbox_relay`, table, outbox(table)))
	if !d.published(table) {
		d.exec(`ALTER PUBLICATION outbox_relay ADD TABLE ` + outbox(table))
	}
}

func (d *database) published(table beginnings.Table) bool {
	return query[bool](d, `SELECT EXISTS (SELECT FROM pg_publication p WHERE pubname = 'outbox_relay'
		AND (puballtables OR EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = $1::text::regclass)))`, outbox(table))
}

// slotState says how far the creation of any permanent slot has come. PostgreSQL lists a slot while it still waits for open transactions.
type slotState struct {
	begun    bool
	complete bool
}

func (d *database) slot() slotState {
	complete := query[[]bool](d, `SELECT array(SELECT confirmed_flush_lsn IS NOT NULL FROM pg_replication_slots WHERE NOT temporary ORDER BY 1 DESC)`)
	return slotState{begun: len(complete) > 0, complete: len(complete) > 0 && complete[0]}
}
