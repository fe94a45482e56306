package eligibility_test

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// execute returns the number of rows that the last statement has changed.
func execute(t *testing.T, conn *pgx.Conn, sql string) int64 {
	t.Helper()
	tag, err := conn.Exec(t.Context(), sql)
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return tag.RowsAffected()
}

// twoOutboxes sets up the tables orders and payments for polling.
func twoOutboxes(t *testing.T) *pgx.Conn {
	t.Helper()
	conn := pgtest.NewDB(t).Connect(t)
	execute(t, conn, `CREATE TABLE orders (id int, position bigserial); CREATE TABLE payments (id int, position bigserial)`)
	setup := ddl.Setup{Name: "relay", Progress: progress.DefaultProgress, Position: progress.DefaultPosition, Tables: []string{"public.orders", "public.payments"}}
	statements, err := setup.SQL()
	if err != nil {
		t.Fatal(err)
	}
	for _, sql := range statements {
		execute(t, conn, sql)
	}
	return conn
}

func survey(t *testing.T, conn *pgx.Conn, tables string) *eligibility.Result {
	t.Helper()
	list, err := dbstate.ParseList(tables)
	if err != nil {
		t.Fatal(err)
	}
	cfg := &progress.Config{Name: "relay", Tables: &dbstate.Filter{IncludeTables: list}, Progress: progress.DefaultProgress, Position: progress.DefaultPosition}
	found, err := eligibility.Outboxes(t.Context(), conn, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// A relay tracks every ready table, whatever the problems are.
func TestTableWhosePositionsMayBeOutOfOrderIsNotReady(t *testing.T) {
	t.Parallel()
	conn := twoOutboxes(t)
	for options, want := range map[string]int{"CACHE 1 INCREMENT 1": 2, "CACHE 20 INCREMENT 1": 1, "CACHE 1 INCREMENT 50": 1} {
		execute(t, conn, `ALTER SEQUENCE payments_position_seq `+options)
		if found := survey(t, conn, "public.orders,public.payments"); len(found.Ready) != want {
			t.Errorf("with %s, the ready tables are %v, want %d; problems: %v", options, found.Ready, want, found.Problems)
		}
	}
}

func adviceToRetirePayments(t *testing.T, conn *pgx.Conn) string {
	t.Helper()
	problems := survey(t, conn, "public.orders").Problems
	if problems == nil {
		t.Fatal("the table that is no longer listed is not reported")
	}
	return printed.SQL(t, problems.Error())
}

func TestAdviceRetiresATableOnlyOnceAllItsRowsAreDelivered(t *testing.T) {
	t.Parallel()
	conn := twoOutboxes(t)
	execute(t, conn, `INSERT INTO payments VALUES (1), (2), (3)`)
	advice := adviceToRetirePayments(t, conn)
	for _, step := range []struct {
		set     string
		deleted int64
	}{
		{`done = 2`, 0},
		{`done = 3, gap_lo = '{3}', gap_hi = '{3}'`, 0},
		{`gap_lo = '{}', gap_hi = '{}', skipped = '{[2,3)}'`, 0},
		{`skipped = '{}'`, 1},
	} {
		execute(t, conn, `UPDATE outbox_relay SET `+step.set+` WHERE outbox = 'payments'::regclass`)
		if deleted := execute(t, conn, advice); deleted != step.deleted {
			t.Fatalf("after SET %s, the advice deletes %d progress rows, want %d", step.set, deleted, step.deleted)
		}
	}
}

// Its positions were reused, so the progress may cover unsent rows.
func TestAdviceDoesNotRetireAHaltedTableWithRows(t *testing.T) {
	t.Parallel()
	conn := twoOutboxes(t)
	execute(t, conn, `INSERT INTO payments VALUES (1, 1), (2, 1);
		UPDATE outbox_relay SET done = 1, owner = 'position 1 was reused', lease_until = 'infinity' WHERE outbox = 'payments'::regclass`)
	if execute(t, conn, adviceToRetirePayments(t, conn)) != 0 {
		t.Error("the advice deletes the progress row")
	}
}
