package pooler

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// Set changes a setting of a running PgBouncer, such as "query_wait_timeout = 1".
func Set(t testing.TB, dsn func(database string) string, assignment string) {
	t.Helper()
	execute(t, dsn("pgbouncer"), "SET "+assignment)
}

// Occupy holds every server connection of a database's pool in a transaction, until release is called or the test ends.
func Occupy(t testing.TB, dsn string) (release func()) {
	t.Helper()
	var conns []*pgconn.PgConn
	for range poolSize - 1 { // the relay's replication connection counts too
		conns = append(conns, execute(t, dsn, "BEGIN"))
	}
	return func() {
		for _, conn := range conns {
			if err := conn.Exec(t.Context(), "COMMIT").Close(); err != nil {
				t.Error(err)
			}
		}
	}
}

func execute(t testing.TB, dsn, sql string) *pgconn.PgConn {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.WithoutCancel(t.Context())) }) //nolint:errcheck // the pooler may have closed it
	if err := conn.Exec(t.Context(), sql).Close(); err != nil {
		t.Fatal(err)
	}
	return conn
}
