package pgsession_test

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// function creates a function that returns the result of a query, and returns its oid.
func function(t *testing.T, conn *pgx.Conn, name, query string) (oid uint32) {
	t.Helper()
	must(t, conn.PgConn().Exec(t.Context(), `CREATE FUNCTION `+name+`() RETURNS text LANGUAGE sql AS $$`+query+`$$`).Close())
	must(t, conn.QueryRow(t.Context(), `SELECT $1::text::regproc::oid`, name).Scan(&oid))
	return oid
}

func TestCall(t *testing.T) {
	t.Parallel()
	for _, server := range []*pgserver.Server{pgtest.Shared(t), pgtest.SharedSince(t, pgtest.NewestMajor)} {
		t.Run(strconv.Itoa(server.Major()), func(t *testing.T) {
			t.Parallel()
			db := pgtest.CreateDB(t, server)
			conn := connect(t, db.DSN, "call")
			db.Exec(t, `CREATE TABLE t ()`)
			count := function(t, conn, "count_rows", `SELECT count(*)::text FROM t`)
			fail := function(t, conn, "fail", `SELECT (1 / (count(*) - count(*)))::text FROM t`)
			hang := function(t, conn, "hang", `SELECT pg_sleep(600)::text`)

			for rows := range 2 {
				var pgErr *pgconn.PgError
				if _, err := pgsession.Call(t.Context(), conn.PgConn(), fail); !errors.As(err, &pgErr) {
					t.Fatalf("got %v, want the server's error", err)
				}
				result, err := pgsession.Call(t.Context(), conn.PgConn(), count)
				if err != nil || string(result) != strconv.Itoa(rows) {
					t.Fatalf("got %q and %v, want %d", result, err, rows)
				}
				db.Exec(t, `INSERT INTO t DEFAULT VALUES`)
			}

			_, err := pgsession.Call(wait.Context(t, 10*time.Millisecond), conn.PgConn(), hang)
			if !pgconn.Timeout(err) || !conn.IsClosed() {
				t.Fatalf("got %v, and the connection is closed: %t", err, conn.IsClosed())
			}
		})
	}
}
