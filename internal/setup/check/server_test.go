package check_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func (r *rig) restart(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := r.db.Server.Restart(ctx, pgserver.Fast); err != nil {
		t.Fatal(err)
	}
}

// TestBrokenServers has a server of its own for each state.
func TestBrokenServers(t *testing.T) {
	t.Parallel()
	tests := []broken{
		{check: "postgresql.wal_level", level: check.Error, code: 2, message: "wal_level is replica", mends: true, settings: map[string]string{"wal_level": "replica"}},
		{check: "postgresql.slot", level: check.Error, code: 2, message: "1 of 1 replication slots are in use", mends: true,
			sql: "SELECT pg_create_physical_replication_slot('other')", settings: map[string]string{"max_replication_slots": "1"}},
		{check: "postgresql.replication", level: check.Error, code: 1, message: "max_wal_senders", mends: true, settings: map[string]string{"max_wal_senders": "0"}},
		{check: "postgresql.synchronous_standby_names", level: check.Error, code: 1, message: "matches the relay",
			sql: "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (a, \"Outbox-Relay@test\")'; SELECT pg_reload_conf()"},
		{check: "postgresql.max_slot_wal_keep_size", level: check.Warning, message: "until the disk is full", mends: true, settings: map[string]string{"max_slot_wal_keep_size": "-1"}},
	}
	for _, test := range tests {
		t.Run(test.check, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, pgtest.New(t, pgserver.Config{Major: pgtest.MajorUntil(t, 18), Settings: test.settings}))
			if test.sql != "" {
				r.execEach(t, test.sql)
			}
			r.judge(t, test)
			r.execEach(t, "ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()") // or dropping the database would wait
		})
	}
}

// execEach runs statements that allow no transaction around them.
func (r *rig) execEach(t *testing.T, sql string) {
	t.Helper()
	conn := r.db.Connect(t)
	for statement := range strings.SplitSeq(sql, "; ") {
		if _, err := conn.Exec(t.Context(), statement); err != nil {
			t.Fatalf("exec %q: %v", statement, err)
		}
	}
}

// A server that is not there may come; a password may be rotated just now.
func TestNoConnection(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Password: "right"})
	for dsn, b := range map[string]broken{
		"postgres://u@" + freeport.Refusing(t) + "/d":                 {name: "refused", message: "refused", code: 1},
		strings.Replace(server.DSN("postgres"), "right", "geheim", 1): {name: "wrong password", message: "password authentication failed", code: 1},
		server.DSN("nothing"): {name: "no such database", message: "does not exist", code: 2},
	} {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, nil)
			r.config.Replication.Connect = func() (*pgx.ConnConfig, error) { return pgx.ParseConfig(dsn) }
			report := r.run(t)
			b.check, b.level = "postgresql.connection", check.Error
			b.in(t, report)
			if shown := text(t, report); strings.Contains(shown, "geheim") || strings.Count(shown, "\n") != len(report.Checks) {
				t.Errorf("a password, or more than one line each, in\n%s", shown)
			}
			if f := worst(t, report, "kafka.brokers"); f.Level != check.OK {
				t.Errorf("Kafka was not looked at: %+v", f)
			}
		})
	}
}

// TestSlotInUse lets somebody read the slot, and looks for it in another database.
func TestSlotInUse(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	slot := r.config.Replication.Slot
	r.db.Exec(t, "SELECT pg_create_logical_replication_slot('"+slot+"', 'pgoutput')")
	conn, err := pgx.Connect(t.Context(), r.db.DSN+"&replication=database&application_name=another")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.PgConn().Conn().Close()
	conn.PgConn().Exec(t.Context(), "START_REPLICATION SLOT "+slot+` LOGICAL 0/0 (proto_version '1', publication_names 'outbox_relay')`) // never ends
	r.judgeSoon(t, "postgresql.slot", func(f check.Finding) bool {
		return f.Level == check.OK && strings.Contains(f.Message, "another (pid ")
	})
	r.db.Exec(t, "ALTER PUBLICATION outbox_relay SET (publish = 'insert, update')") // now it looks newer than the slot
	if got := worst(t, r.run(t), "postgresql.publication"); got.Level != check.OK {
		t.Errorf("beside a running reader, got %+v", got)
	}

	other := newRig(t, nil)
	other.config.Replication.Slot = slot
	if got := worst(t, other.run(t), "postgresql.slot"); got.Code != 2 || !strings.Contains(got.Message, "belongs to database") {
		t.Errorf("got %+v", got)
	}
}

func (r *rig) judgeSoon(t *testing.T, name string, wanted func(check.Finding) bool) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		got := worst(t, r.run(t), name)
		if wanted(got) {
			return
		}
		select {
		case <-deadline:
			t.Fatalf("still %+v", got)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
