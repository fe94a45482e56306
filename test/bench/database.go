package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	publication = "bench"
	origin      = "origin" // a slot, or the progress of a poller, that stands before the first row and is never used
)

// setup is what a contender needs in its database.
type setup int

const (
	forStreaming setup = iota // a publication and a slot
	forPolling                // a position column and a progress row
	forRecovery               // both, and a checkpoint
)

// database holds an empty outbox table that is ready for relays, and slots that see all that is written from then on.
type database struct {
	lab    *lab
	server *pgserver.Server
	name   string
	setup  setup
	conn   *pgx.Conn
	held   *pgx.Conn // see hold
	pruned bool      // the pruner has made a pass
	end    string    // WAL position after the backlog
}

// newDatabase makes a database. The caller must call drop, also after an error.
func (l *lab) newDatabase(ctx context.Context, name string, setup setup) (*database, error) {
	db := &database{lab: l, server: l.postgres, name: name, setup: setup}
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
	if setup == forPolling {
		return db, procs.SetUpPolling(ctx, l.relay, dsn, origin)
	}
	if err := db.exec(ctx, "CREATE PUBLICATION "+publication+" FOR TABLE outbox WITH (publish = 'insert')"); err != nil {
		return db, err
	}
	if setup == forRecovery {
		if err := procs.SetUpPolling(ctx, l.relay, dsn, origin, "-mode", "replication", "-slot.recover"); err != nil {
			return db, err
		}
	}
	if err := db.exec(ctx, "SELECT pg_create_logical_replication_slot($1, 'pgoutput')", origin); err != nil || setup != forRecovery {
		return db, err
	}
	return db, db.checkpointOrigin(ctx, "public.outbox")
}

// checkpointOrigin leaves the state of a relay that ran with -slot.recover before the first row was written.
func (db *database) checkpointOrigin(ctx context.Context, tables string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	l := db.lab
	p, err := l.streaming().start(ctx, job{db: db, dsn: db.server.DSN(db.name), slot: origin, tables: tables, bootstrap: l.kafka.Bootstrap()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if err := db.await(ctx, "SELECT bool_and(checkpoint_at IS NOT NULL) FROM outbox_relay WHERE name = $1", origin); err != nil {
		return withOutput(err, p)
	}
	_, err = p.Stop(ctx)
	return err
}

// await waits until a query returns true.
func (db *database) await(ctx context.Context, sql string, args ...any) error {
	return wait.Poll(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		var ok bool
		if err := db.conn.QueryRow(ctx, sql, args...).Scan(&ok); err != nil || ok {
			return err
		}
		return fmt.Errorf("still false: %s", sql)
	})
}

func (db *database) exec(ctx context.Context, sql string, args ...any) error {
	if _, err := db.conn.Exec(ctx, sql, args...); err != nil {
		return fmt.Errorf("database %s: %w", db.name, err)
	}
	return nil
}

// createSlot creates the slot or progress row, or both, from which a contender reads all rows.
func (db *database) createSlot(ctx context.Context, slot string, needs setup) error {
	switch needs {
	case forPolling:
		return db.exec(ctx, "INSERT INTO outbox_relay (name, outbox) VALUES ($1, 'outbox')", slot)
	case forRecovery:
		err := db.exec(ctx, `INSERT INTO outbox_relay SELECT (jsonb_populate_record(r, jsonb_build_object('name', $2::text))).*
			FROM outbox_relay r WHERE name = $1`, origin, slot)
		if err != nil {
			return err
		}
	default:
		if err := db.exec(ctx, slotrow.SQL(slot)); err != nil {
			return err
		}
	}
	return db.exec(ctx, "SELECT pg_copy_logical_replication_slot($1, $2)", origin, slot)
}

const fourHeaders = `{"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", "tenant": "acme", "content-type": "application/json", "schema": "v2"}`

// fill writes a backlog and records the WAL position after it.
func (db *database) fill(ctx context.Context, s shape) (err error) {
	db.lab.say("writing %s rows", thousands(float64(s.rows)))
	if s.held {
		if err := db.hold(ctx); err != nil {
			return err
		}
	}
	if s.headers {
		if err := db.exec(ctx, "ALTER TABLE outbox ADD headers jsonb DEFAULT '"+fourHeaders+"'"); err != nil {
			return err
		}
	}
	if s.stride > 0 {
		err = db.fillInBulk(ctx, s)
	} else {
		err = load.Backlog(ctx, load.BacklogConfig{
			DSN: db.server.DSN(db.name), Rows: s.rows, RowsPerTxn: s.perTxn, PayloadBytes: s.payload, AggregateTypes: s.kinds(),
		})
	}
	if err != nil {
		return err
	}
	return db.conn.QueryRow(ctx, "SELECT pg_current_wal_flush_lsn()::text").Scan(&db.end)
}

// fillInBulk writes each transaction with one statement. Of every s.stride inserts, all but one conflict and use up a position.
func (db *database) fillInBulk(ctx context.Context, s shape) error {
	sql := `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT lpad(to_hex(n / $3), 32, '0')::uuid, $4, 'key-' || n / $3 % 1000, 'Changed', $5::text::jsonb
		FROM generate_series($1::int8 * $3::int8, $2::int8 * $3 - 1) n`
	if s.stride > 1 {
		sql += " ON CONFLICT DO NOTHING"
	}
	for from := 0; from < s.rows; from += s.perTxn {
		if err := db.exec(ctx, sql, from, min(from+s.perTxn, s.rows), s.stride, s.kinds()[0], jsonOfSize(cmp.Or(s.payload, 300))); err != nil {
			return err
		}
	}
	return db.exec(ctx, "CHECKPOINT")
}

// hold begins a transaction that writes to the table, and stays open until the database is dropped.
func (db *database) hold(ctx context.Context) (err error) {
	if db.held, err = pgx.Connect(ctx, db.server.DSN(db.name)); err != nil {
		return err
	}
	_, err = db.held.Exec(ctx, "BEGIN; INSERT INTO outbox (id, aggregatetype, aggregateid, type) VALUES (gen_random_uuid(), 'held', 'held', 'held')")
	return err
}

// drop removes the database with all that is in it.
func (db *database) drop() error {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	return db.server.DropDatabase(ctx, db.name)
}

// spent is what PostgreSQL has used: processor time of all its processes, and WAL.
func (db *database) spent(ctx context.Context) (cpu time.Duration, wal int64, err error) {
	if err := db.conn.QueryRow(ctx, "SELECT pg_wal_lsn_diff(pg_current_wal_insert_lsn(), '0/0')::int8").Scan(&wal); err != nil {
		return 0, 0, fmt.Errorf("ask for the end of the WAL: %w", err)
	}
	cpu, err = familyCPU(db.server.Pid())
	return cpu, wal, err
}
