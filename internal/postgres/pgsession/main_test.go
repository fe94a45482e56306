package pgsession_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

const timeout = time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, dsn, application string) *pgx.Conn {
	t.Helper()
	config, err := pgx.ParseConfig(dsn)
	must(t, err)
	pgsession.Configure(config, application)
	conn, err := pgsession.Connect(wait.Context(t, timeout), config)
	must(t, err)
	t.Cleanup(func() { pgsession.Close(conn) }) //nolint:errcheck // the server may have closed it
	return conn
}

// begin opens a transaction and runs sql in it.
func begin(t *testing.T, conn *pgx.Conn, tx pgsession.Tx, sql string) {
	t.Helper()
	must(t, tx.Begin(t.Context(), conn))
	must(t, conn.PgConn().Exec(t.Context(), sql).Close())
}

// stopReading requests more than the socket buffers hold, and reads none of it.
func stopReading(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	_, err := conn.PgConn().Conn().Write(append([]byte{'Q', 0, 0, 0, byte(4 + len(largeSQL) + 1)}, largeSQL+"\x00"...))
	must(t, err)
}

const largeSQL = `SELECT repeat('x', 10000) FROM generate_series(1, 3000)`

func awaitGone(t *testing.T, db *pgtest.DB, application string) {
	t.Helper()
	observer := db.Connect(t)
	wait.Until(t, timeout, "the server has ended "+application, func(ctx context.Context) error {
		var exists bool
		err := observer.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = $1)
			FROM pg_sleep(0.2)`, application).Scan(&exists)
		if err == nil && exists {
			return errors.New("the backend exists")
		}
		return err
	})
}
