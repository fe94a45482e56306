package polling_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/replication/checkpoint"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// setUp runs the set-up as an administrator would, each statement by itself.
func setUp(t testing.TB, db *pgtest.DB, s ddl.Setup) {
	t.Helper()
	statements, err := s.SQL()
	if err != nil {
		t.Fatal(err)
	}
	for _, sql := range statements {
		db.Exec(t, sql)
	}
}

func standard(tables ...string) ddl.Setup {
	return ddl.Setup{Name: "relay", Progress: progress.DefaultProgress, Position: progress.DefaultPosition, Tables: tables}
}

func TestSetup(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, before, position string
		done                   int64 // where the first relay begins
	}{
		{"no table", "", "position", 0},
		{"a table with rows", `CREATE TABLE public.outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregatetype text, aggregateid text, type text, payload jsonb);
			INSERT INTO outbox (aggregatetype) SELECT 'Order' FROM generate_series(1, 5)`, "position", 0},
		{"a key that serves", `CREATE TABLE public.outbox (id bigserial PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb);
			INSERT INTO outbox (aggregatetype) SELECT 'Order' FROM generate_series(1, 5)`, "id", 5},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewDB(t)
			if tt.before != "" {
				db.Exec(t, tt.before)
			}
			s := standard("public.outbox")
			s.Position = tt.position
			setUp(t, db, s)
			setUp(t, db, s) // again: nothing changes
			var done, rows int64
			if err := db.Connect(t).QueryRow(t.Context(), `SELECT max(done), count(*) FROM outbox_relay`).Scan(&done, &rows); err != nil {
				t.Fatal(err)
			}
			if done != tt.done || rows != 1 {
				t.Errorf("%d rows of progress, done %d; want 1 and %d", rows, done, tt.done)
			}
		})
	}
}

// A slot's name is the whole server's, but it reads one database: only there has the
// relay of that name the WAL behind it.
func TestSetupLeavesTheTurnToASlotOfThisDatabase(t *testing.T) {
	t.Parallel()
	with, without := pgtest.NewDB(t), pgtest.NewDB(t)
	s := standard("public.outbox")
	if err := with.Connect(t).QueryRow(t.Context(), `SELECT slot_name FROM pg_create_logical_replication_slot(current_database(), 'pgoutput')`).Scan(&s.Name); err != nil {
		t.Fatal(err)
	}
	for db, want := range map[*pgtest.DB]progress.Mode{with: progress.Streams, without: progress.Polls} {
		setUp(t, db, s)
		var turn progress.Mode
		if err := db.Connect(t).QueryRow(t.Context(), `SELECT mode FROM outbox_relay`).Scan(&turn); err != nil {
			t.Fatal(err)
		}
		if turn != want {
			t.Errorf("mode %q, want %q", turn, want)
		}
	}
}

func TestSetupWantsPlainNames(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"outbox", "public.outbox_.*", "a.b.c"} {
		s := standard(name)
		if _, err := s.SQL(); err == nil {
			t.Errorf("%q was taken for a table", name)
		}
	}
}

// The table replaces another while the relay streams, and the slot is lost before its first checkpoint.
func TestRecoverySendsTheRowsOfAnAddedTable(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, `UPDATE outbox_relay SET mode = 'replication', fresh = false, start_position = 0;
		ALTER TABLE outbox RENAME TO outbox_old; CREATE TABLE outbox (LIKE outbox_old INCLUDING ALL);`+insertSQL("new", 3))
	setUp(t, db, standard("public.outbox"))

	cfg := config(t, db.DSN, "a")
	cfg.Recover = true
	if cause, err := checkpoint.Recover(t.Context(), cfg); cause == "" || err != nil {
		t.Fatalf("no recovery started; error: %v", err)
	}
	write(t, db.Connect(t), "next")
	rows(startRelay(t, db)).want(t, "new1", "new2", "new3", "next")
}

// Only the old table's row shows that the slot was replaced, and the operator is told to delete that row.
func TestTableAddedAfterSlotLossIsRecovered(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, `UPDATE outbox_relay SET mode = 'replication', fresh = false, start_position = 0, checkpoint_at = now(), slot_seen = '0/1';
		ALTER TABLE outbox RENAME TO retired; CREATE TABLE outbox (LIKE retired INCLUDING ALL);`+insertSQL("new", 3))
	setUp(t, db, standard("public.outbox"))
	db.Exec(t, `DELETE FROM outbox_relay WHERE outbox = 'retired'::regclass`)

	cfg := config(t, db.DSN, "a")
	cfg.Recover = true
	if cause, err := checkpoint.Recover(t.Context(), cfg); cause == "" || err != nil {
		t.Fatalf("no recovery started; error: %v", err)
	}
	rows(startRelay(t, db)).want(t, numbered("new", 3)...)
}
