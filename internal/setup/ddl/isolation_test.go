package ddl_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// script returns the statements for a polling relay. It extends the lock timeout, which a busy machine could reach.
func script(t *testing.T, adopt bool, tables ...string) []string {
	t.Helper()
	s := newSetup()
	s.Adopt, s.Recover, s.Role, s.Tables = adopt, false, "", tables
	statements, err := s.SQL()
	if err != nil {
		t.Fatal(err)
	}
	for i, sql := range statements {
		statements[i] = strings.ReplaceAll(sql, "'"+repair.LockTimeout+"'", "'1min'")
	}
	return statements
}

func execute(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAdoptionSeesTheWriteThatItWaitedFor(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	admin, writer := db.Connect(t), db.Connect(t)
	for _, level := range []string{"repeatable read", "serializable"} {
		execute(t, admin, `SET default_transaction_isolation = '`+level+`'`)
		for _, columns := range []string{"id int", "id int, position bigserial"} {
			execute(t, writer, `DROP TABLE IF EXISTS outbox, outbox_relay; CREATE TABLE outbox (`+columns+`)`, `BEGIN; INSERT INTO outbox VALUES (1)`)
			db.Exec(t, `INSERT INTO outbox VALUES (2)`)
			finish := db.StartBlocked(t, admin, script(t, true, "public.outbox")...)
			execute(t, writer, `COMMIT`)
			if err := finish(); err != nil {
				t.Fatal(err)
			}
			if pending := pgtest.Lines(t, db, `SELECT id::text FROM outbox, outbox_relay WHERE position > done`); len(pending) != 2 {
				t.Errorf("%s, %s: polling would send the rows %v, want 1 and 2", level, columns, pending)
			}
		}
	}
}

func TestScriptSetsUpSeveralTablesAtAStricterIsolation(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	execute(t, db.Connect(t), append([]string{`CREATE TABLE b (id int); CREATE TABLE c (id int)`, `SET default_transaction_isolation = serializable`},
		script(t, false, "public.a", "public.b", "public.c")...)...)
	if tracked := pgtest.Lines(t, db, `SELECT outbox::text FROM outbox_relay`); len(tracked) != 3 {
		t.Errorf("want three tables, got %v", tracked)
	}
}

func TestScriptRunsThroughTheExtendedProtocol(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	admin := db.Connect(t)
	execute(t, admin, `CREATE TABLE outbox (id int)`, `SET default_transaction_isolation = serializable`)
	statements := script(t, true, "public.outbox")
	track := statements[slices.IndexFunc(statements, func(sql string) bool { return strings.Contains(sql, "<<track>>") })]
	run := func() error { return admin.PgConn().ExecParams(t.Context(), track, nil, nil, nil, nil).Read().Err }
	execute(t, admin, statements[:slices.Index(statements, track)]...)

	execute(t, admin, `BEGIN`)
	if err := run(); err == nil {
		t.Error("the script ran in the caller's serializable transaction")
	}
	execute(t, admin, `ROLLBACK`)
	if err := run(); err != nil {
		t.Errorf("outside a transaction: %v", err)
	}
}

func TestScriptRejectsATransactionWithAnOlderSnapshot(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	admin := db.Connect(t)
	execute(t, admin, `CREATE TABLE outbox (id int)`, `SET default_transaction_isolation = serializable`, `BEGIN`)
	statements := script(t, true, "public.outbox")
	var err error
	for i := 0; i < len(statements) && err == nil; i++ {
		_, err = admin.Exec(t.Context(), statements[i])
	}
	if err == nil || !strings.Contains(err.Error(), "serializable transaction") {
		t.Fatalf("got %v, want an error about the isolation level", err)
	}
	execute(t, admin, `ROLLBACK`, `BEGIN ISOLATION LEVEL READ COMMITTED`)
	execute(t, admin, append(statements, `COMMIT`)...)
}
