package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/child"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

const (
	publication = "bench"
	origin      = "origin" // a slot, or the progress of a poller, that stands before the first row and is never used
)

// database holds an empty outbox table that is ready for relays, and slots that see all that is written from then on.
type database struct {
	lab   *lab
	name  string
	polls bool // there are no slots: relays read the table
	conn  *pgx.Conn
	held  *pgx.Conn // see hold
}

// newDatabase makes a database. The caller must call drop, also after an error.
func (l *lab) newDatabase(ctx context.Context, name string, polls bool) (*database, error) {
	db := &database{lab: l, name: name, polls: polls}
	if err := l.postgres.CreateDatabase(ctx, name); err != nil {
		return db, err
	}
	dsn := l.postgres.DSN(name)
	if err := load.CreateTable(ctx, dsn); err != nil {
		return db, err
	}
	var err error
	if db.conn, err = pgx.Connect(ctx, dsn); err != nil {
		return db, err
	}
	if polls {
		return db, procs.SetUpPolling(ctx, l.relay, dsn, origin)
	}
	if err := db.exec(ctx, "CREATE PUBLICATION "+publication+" FOR TABLE outbox WITH (publish = 'insert')"); err != nil {
		return db, err
	}
	return db, db.exec(ctx, "SELECT pg_create_logical_replication_slot($1, 'pgoutput')", origin)
}

func (db *database) exec(ctx context.Context, sql string, args ...any) error {
	if _, err := db.conn.Exec(ctx, sql, args...); err != nil {
		return fmt.Errorf("database %s: %w", db.name, err)
	}
	return nil
}

// createSlot makes a slot that sees all rows.
func (db *database) createSlot(ctx context.Context, slot string) error {
	if db.polls {
		return db.exec(ctx, "INSERT INTO outbox_relay (name, outbox) VALUES ($1, 'outbox')", slot)
	}
	return db.exec(ctx, "SELECT pg_copy_logical_replication_slot($1, $2)", origin, slot)
}

// fill writes a backlog and returns the position behind it in the WAL.
func (db *database) fill(ctx context.Context, s shape) (end string, err error) {
	if s.held {
		if err := db.hold(ctx); err != nil {
			return "", err
		}
	}
	err = load.Backlog(ctx, load.BacklogConfig{
		DSN: db.lab.postgres.DSN(db.name), Rows: s.rows, RowsPerTxn: s.perTxn, PayloadBytes: s.payload, AggregateTypes: s.kinds(),
	})
	if err != nil {
		return "", err
	}
	return end, db.conn.QueryRow(ctx, "SELECT pg_current_wal_flush_lsn()::text").Scan(&end)
}

// hold begins a transaction that writes to the table, and stays open until the database is dropped.
func (db *database) hold(ctx context.Context) (err error) {
	if db.held, err = pgx.Connect(ctx, db.lab.postgres.DSN(db.name)); err != nil {
		return err
	}
	_, err = db.held.Exec(ctx, "BEGIN; INSERT INTO outbox (id, aggregatetype, aggregateid, type) VALUES (gen_random_uuid(), 'held', 'held', 'held')")
	return err
}

// drop removes the database with all that is in it.
func (db *database) drop() error {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	return db.lab.postgres.DropDatabase(ctx, db.name)
}

// spent is what PostgreSQL has used: processor time of all its processes, and WAL.
func (db *database) spent(ctx context.Context) (cpu time.Duration, wal int64, err error) {
	if err := db.conn.QueryRow(ctx, "SELECT pg_wal_lsn_diff(pg_current_wal_insert_lsn(), '0/0')::int8").Scan(&wal); err != nil {
		return 0, 0, fmt.Errorf("ask for the end of the WAL: %w", err)
	}
	for before := time.Duration(-1); err == nil && cpu != before; { // a backend that ends meanwhile counts twice, or not at all
		before = cpu
		cpu, err = familyCPU(db.lab.postgres.Pid())
	}
	return cpu, wal, err
}

func familyCPU(postmaster int) (cpu time.Duration, err error) {
	backends, err := child.Children(postmaster)
	if err != nil {
		return 0, err
	}
	for _, pid := range append(backends, postmaster) {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // a backend that has just ended counts with the postmaster
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if len(fields) < 15 {
			continue
		}
		for _, field := range fields[11:15] { // its own time and that of children who have ended, in 10 ms (proc_pid_stat(5))
			ticks, _ := strconv.Atoi(field)
			cpu += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return cpu, nil
}
