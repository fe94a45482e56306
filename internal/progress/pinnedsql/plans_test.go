package pinnedsql

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func value(t *testing.T, conn *pgx.Conn, sql string) (got string) {
	t.Helper()
	err := Transact(t.Context(), conn, Statement{SQL: sql, Row: func(values [][]byte) error {
		got += string(values[0])
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func isPrepared(t *testing.T, conn *pgx.Conn, sql string) (prepared bool) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), `SELECT EXISTS (SELECT FROM pg_prepared_statements WHERE statement = $1)`, sql).Scan(&prepared); err != nil {
		t.Fatal(err)
	}
	return prepared
}

// repeat runs a statement often enough to have it prepared.
func repeat(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	for range 5 {
		value(t, conn, sql)
	}
}

func TestPreparedStatementFollowsItsTable(t *testing.T) {
	t.Parallel()
	const read = `SELECT v FROM t`
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE t AS SELECT 1 AS v`)
	conn := db.Connect(t)
	for _, change := range []struct{ sql, want string }{
		{`ALTER TABLE t ALTER v TYPE text USING 'retyped'`, "retyped"},
		{`ALTER TABLE t RENAME TO old; CREATE TABLE t AS SELECT 'replaced' AS v`, "replaced"},
	} {
		if repeat(t, conn, read); !isPrepared(t, conn, read) {
			t.Fatal("a repeated statement is not prepared")
		}
		db.Exec(t, change.sql)
		if got := value(t, conn, read); got != change.want {
			t.Errorf("read %q after %s", got, change.sql)
		}
	}
}

func TestPreparedStatementsAreBounded(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	plans := plansOf(conn.PgConn())
	plans.clearedAt = time.Now().Add(time.Hour)
	for i := range pgsession.MaxPrepared {
		repeat(t, conn, fmt.Sprint("SELECT ", i))
	}
	const late = `SELECT 'late'`
	if repeat(t, conn, late); isPrepared(t, conn, late) {
		t.Error("a full cache has grown")
	}
	plans.clearedAt = time.Time{}
	if repeat(t, conn, late); !isPrepared(t, conn, late) || isPrepared(t, conn, "SELECT 0") {
		t.Error("old statements did not make room for a new one")
	}
}
