package pgtest

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// snapshotHolder is the application name of the connections that HoldSnapshot opens.
const snapshotHolder = "snapshot holder"

// NewMeteredDB is NewDB on a server that supports Buffers. Before PostgreSQL 15, statistics arrive with a delay.
func NewMeteredDB(t testing.TB) *DB {
	t.Helper()
	return CreateDB(t, SharedSince(t, 15))
}

// HoldSnapshot keeps a snapshot open until the test ends, as pg_dump does. Rows that are deleted
// afterwards stay in the table and its indexes.
func (db *DB) HoldSnapshot(t testing.TB) {
	t.Helper()
	_, err := db.Connect(t).Exec(t.Context(), `SET application_name = '`+snapshotHolder+`'; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`)
	if err != nil {
		t.Fatalf("open a snapshot: %v", err)
	}
}

// Buffers returns how many buffers of a table and its indexes work reads. A backend reports its statistics
// when it exits, so the test must have no open connection before and after work, other than HoldSnapshot's.
func (db *DB) Buffers(t testing.TB, table string, work func()) int64 {
	t.Helper()
	before := db.buffersSoFar(t, table)
	work()
	return db.buffersSoFar(t, table) - before
}

func (db *DB) buffersSoFar(t testing.TB, table string) (buffers int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cleanupTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, db.DSN)
	if err != nil {
		t.Fatalf("connect to the test's database: %v", err)
	}
	defer conn.Close(ctx) //nolint:errcheck // nothing is left to commit
	for tick, alone := time.Tick(10*time.Millisecond), false; !alone; <-tick {
		err := conn.QueryRow(ctx, `SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database()
			AND backend_type = 'client backend' AND pid <> pg_backend_pid() AND application_name <> $1)`, snapshotHolder).Scan(&alone)
		if err != nil {
			t.Fatalf("wait for the other connections to close: %v", err)
		}
	}
	err = conn.QueryRow(ctx, `SELECT heap_blks_read + heap_blks_hit + coalesce(idx_blks_read + idx_blks_hit, 0)
		FROM pg_statio_user_tables WHERE relid = $1::text::regclass`, table).Scan(&buffers)
	if err != nil {
		t.Fatalf("read the statistics of %s: %v", table, err)
	}
	return buffers
}

// RequireFlat runs a job on a table of the given size and on one that is ten times as large. The job returns
// the buffers that each of its operations has read, which must not grow by more than half.
func RequireFlat(t testing.TB, rows int, job func(rows int) map[string]int64) {
	t.Helper()
	small, large := job(rows), job(10*rows)
	for operation, buffers := range small {
		report := t.Logf
		if buffers == 0 || 2*large[operation] > 3*buffers {
			report = t.Errorf
		}
		report("%s: %d buffers with %d rows, %d with ten times as many", operation, buffers, rows, large[operation])
	}
}
