package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
)

// tenantTables matches all of tableNames.
const tenantTables = `public\.outbox,tenant_\d+\.outbox`

func tableNames(n int) []string {
	names := []string{"public.outbox"}
	for tenant := 1; tenant < n; tenant++ {
		names = append(names, fmt.Sprintf("tenant_%d.outbox", tenant))
	}
	return names
}

// newTenantDatabase creates a database with outbox tables, ready for a relay whose slot has the database's name. It counts
// the statements of new sessions. The caller must call drop, also after an error.
func (l *lab) newTenantDatabase(ctx context.Context, tables int, needs setup) (db *database, err error) {
	l.jobs++
	db = &database{lab: l, server: l.postgres, name: fmt.Sprint("tenants_", l.jobs), setup: needs}
	dsn := l.postgres.DSN(db.name)
	if err := l.postgres.CreateDatabase(ctx, db.name); err != nil {
		return db, err
	}
	if db.conn, err = pgx.Connect(ctx, dsn); err != nil {
		return db, err
	}
	if err := db.createTenants(ctx, tableNames(tables)); err != nil {
		return db, err
	}
	if err := db.setUpRelay(ctx, db.name); err != nil {
		return db, err
	}
	return db, errors.Join(
		db.exec(ctx, `CREATE EXTENSION pg_stat_statements;
			CREATE TABLE outbox_pruner (name text PRIMARY KEY, state jsonb NOT NULL, updated_at timestamptz NOT NULL DEFAULT now())`),
		db.exec(ctx, "ANALYZE"),
		db.exec(ctx, "ALTER DATABASE "+db.name+" SET pg_stat_statements.track = top"),
	)
}

// setUpRelay prepares all outboxes for a relay, and creates its slot if it needs one. It can be repeated.
func (db *database) setUpRelay(ctx context.Context, name string) (err error) {
	dsn := db.server.DSN(db.name)
	args := []string{"-table.include.list", tenantTables, "-database.url", dsn}
	switch db.setup {
	case forPolling:
		return procs.SetUpPolling(ctx, db.lab.relay, dsn, name, args...)
	case forRecovery:
		err = procs.SetUpPolling(ctx, db.lab.relay, dsn, name, append(args, "-mode", "replication", "-slot.recover")...)
	default:
		err = db.exec(ctx, slotrow.SQL(name))
	}
	if err != nil {
		return err
	}
	return db.exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')
		WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1)`, name)
}

// createTenants uses a transaction for each table, because one for all would exceed max_locks_per_transaction.
func (db *database) createTenants(ctx context.Context, tables []string) error {
	if err := load.CreateTable(ctx, db.server.DSN(db.name)); err != nil {
		return err
	}
	for _, table := range tables[1:] {
		schema, _, _ := strings.Cut(table, ".")
		if err := db.exec(ctx, "CREATE SCHEMA "+schema+"; CREATE TABLE "+table+" (LIKE public.outbox INCLUDING ALL)"); err != nil {
			return err
		}
	}
	return db.exec(ctx, "CREATE PUBLICATION "+publication+" FOR TABLE "+strings.Join(tables, ", ")+" WITH (publish = 'insert')")
}

// statements counts what the sessions of the relay or Debezium have executed.
func (db *database) statements(ctx context.Context) (n int64, err error) {
	err = db.conn.QueryRow(ctx, `SELECT coalesce(sum(calls), 0)::int8 FROM pg_stat_statements(false)
		WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database())`).Scan(&n)
	if err != nil {
		return 0, fmt.Errorf("count the statements: %w", err)
	}
	return n, nil
}

// prunerPass runs the pruner once, and returns the CPU time that it and PostgreSQL used meanwhile.
func (db *database) prunerPass(ctx context.Context, j job) (cpu time.Duration, err error) {
	path, err := db.lab.pruner(ctx)
	if err != nil {
		return 0, err
	}
	before, _, err := db.spent(ctx)
	if err != nil {
		return 0, err
	}
	own, err := runPruner(ctx, path, j)
	if err != nil {
		return 0, err
	}
	after, _, err := db.spent(ctx)
	return own + after - before, err
}

// runPruner makes one pass in which every delivered row has expired, and returns the pruner's CPU time.
func runPruner(ctx context.Context, path string, j job) (cpu time.Duration, err error) {
	p, err := procs.Start(procs.Config{Path: path, Args: []string{
		"-once", "-database.url", j.dsn, "-slot.name", j.slot, "-publication.name", publication,
		"-table.include.list", cmp.Or(j.tables, "public.outbox"), "-retention", "0s", "-web.listen-address", "127.0.0.1:0",
	}})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if code, err := p.Wait(ctx); err != nil || code != 0 {
		return 0, withOutput(errors.Join(err, fmt.Errorf("the pruner exited with code %d", code)), p)
	}
	return p.CPU()
}

// pruner builds outbox-pruner when it is first needed.
func (l *lab) pruner(ctx context.Context) (path string, err error) {
	if l.prunerPath == "" {
		l.prunerPath, err = procs.Build(ctx, "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner", l.dir)
	}
	return l.prunerPath, err
}
