// Package pgtest gives tests real PostgreSQL servers and databases, and takes care that nothing of them is left. It is
// a thin layer over pgserver.
package pgtest

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/shared"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	cleanupTimeout = 30 * time.Second
	confirmTimeout = 2 * time.Minute
)

var one = shared.Server[*pgserver.Server, pgserver.Config]{
	Name: "PostgreSQL server", Timeout: 2 * time.Minute, Fetch: pgserver.Prepare, Clients: []string{"psql"},
	Start: pgserver.Start, Log: func(s *pgserver.Server) string { return s.LogTail(30) },
}

// M is what testing.M and goleak.TestingM have in common.
type M = shared.M

// WithShared wraps m so that the shared server is stopped after the tests:
//
//	func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }
func WithShared(m M) M { return newest.StopAfter(one.StopAfter(m)) }

// Shared returns the server that all tests of this program share; the first call starts it. Tests must not stop or
// pause it: that is what New is for.
func Shared(t testing.TB) *pgserver.Server {
	t.Helper()
	return one.Get(t)
}

// New starts a server for this test alone. It is stopped and removed when the test ends; a failed test gets the end of
// the server's log.
func New(t testing.TB, config pgserver.Config) *pgserver.Server {
	t.Helper()
	return one.New(t, config)
}

// DB is an empty database of one test.
type DB struct {
	Server *pgserver.Server
	Name   string
	DSN    string // a URL for user postgres
}

// NewDB makes a database on the shared server. When the test ends, sessions on it are ended, its replication slots
// are dropped, and it is dropped.
func NewDB(t testing.TB) *DB {
	t.Helper()
	return CreateDB(t, Shared(t))
}

// CreateDB is NewDB on a server of the test's own.
func CreateDB(t testing.TB, server *pgserver.Server) *DB {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cleanupTimeout)
	defer cancel()
	name := "test_" + strings.ToLower(rand.Text()[:16])
	if err := server.CreateDatabase(ctx, name); err != nil {
		t.Fatal(err)
	}
	db := &DB{Server: server, Name: name, DSN: server.DSN(name)}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		if err := db.drop(ctx); err != nil {
			t.Errorf("drop the test's database: %v", err)
		}
	})
	return db
}

// Connect opens a connection to the database that is closed when the test ends.
func (db *DB) Connect(t testing.TB) *pgx.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cleanupTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, db.DSN)
	if err != nil {
		t.Fatalf("connect to the test's database: %v", err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		if err := conn.Close(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Logf("close a connection to the test's database: %v", err) // the test may have ended the session
		}
	})
	return conn
}

// Exec runs statements on a connection of its own and fails the test when one fails.
func (db *DB) Exec(t testing.TB, sql string, args ...any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cleanupTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, db.DSN)
	if err != nil {
		t.Fatalf("connect to the test's database: %v", err)
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, sql, args...); err != nil {
		t.Fatalf("exec %q: %v", sql, err)
	}
}

// AwaitConfirmed waits until a slot is confirmed to where the server writes now, or its reader has ended; nil is a reader
// that does not end.
func (db *DB) AwaitConfirmed(t testing.TB, slot string, ended <-chan struct{}) {
	t.Helper()
	conn := db.Connect(t)
	var end string
	if err := conn.QueryRow(t.Context(), `SELECT pg_current_wal_lsn()::text`).Scan(&end); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, confirmTimeout, "slot "+slot+" is confirmed to "+end, func(ctx context.Context) error {
		select {
		case <-ended:
			return nil
		default:
		}
		var done bool
		var at string
		err := conn.QueryRow(ctx, `SELECT confirmed_flush_lsn >= $2::text::pg_lsn, confirmed_flush_lsn::text FROM pg_replication_slots WHERE slot_name = $1`,
			slot, end).Scan(&done, &at)
		if err == nil && !done {
			err = errors.New("it is at " + at)
		}
		return err
	})
}

// drop removes the database with its slots. A server that the test has left stopped takes them along when it is
// closed, so there is nothing to do then.
func (db *DB) drop(ctx context.Context) error {
	if !db.Server.Running() {
		return nil
	}
	if err := db.Server.Resume(); err != nil { // a test that failed may have left it paused
		return err
	}
	return db.Server.DropDatabase(ctx, db.Name)
}
