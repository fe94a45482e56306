package database_test

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// PostgreSQL sends no warning while the standby's connection is open, and without
// wal_sender_timeout it stays open.
func TestUnresponsiveStandbyMakesRelayNotReady(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 17), Settings: map[string]string{"wal_sender_timeout": "0"}})
	r := newRigOn(t, server, outboxTable, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`, `CREATE ROLE relay LOGIN REPLICATION`)
	r.dsn = strings.Replace(r.dsn, "postgres@", "relay@", 1)
	options := []string{"-slot.create", "-slot.failover"}
	check := func(words ...string) {
		t.Helper()
		r.launch(t, append(options, "-check")...).MustEnd(t, 0, words...)
	}
	check("synchronized_standby_slots names no standby")
	r.db.Exec(t, `SELECT pg_create_physical_replication_slot('standby', true)`)
	standby := standbyOf(t, server, map[string]string{"primary_slot_name": "standby"})
	execAt(t, r.db.DSN, `ALTER SYSTEM SET synchronized_standby_slots = 'standby'`, `SELECT pg_reload_conf()`)
	p := r.stream(t, options...)
	p.AwaitReady(t)
	check("waits for the connected standbys of standby")

	if err := standby.Pause(); err != nil {
		t.Fatal(err)
	}
	r.insert(t, "r1")
	p.awaitRedFor(t, `slot "standby" in synchronized_standby_slots has confirmed nothing`)
	p.Await(t, 0, "PostgreSQL is withholding events until a standby server confirms them")

	// A new session cannot make progress either. The reason is still the standby.
	mark := p.Mark()
	r.db.Exec(t, `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE database = current_database()`)
	p.Await(t, mark, "streaming")
	p.awaitRedFor(t, "synchronized_standby_slots")
	if reason := p.Get(t, "/readyz"); strings.Contains(reason, "last failure") {
		t.Errorf("/readyz blames a failure that is over: %s", reason)
	}

	if err := standby.Resume(); err != nil {
		t.Fatal(err)
	}
	r.records(t, "r1")
	p.AwaitReady(t)
	p.Await(t, mark, "the standby server has caught up")
	p.Stop(t)
	stop(t, standby)
	check("withholds all new events", "is not connected")
}

// The walsender of a standby keeps answering although no WAL arrives.
func TestDecodingOnStalledStandbyMakesRelayNotReady(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 16)})
	r := newRigOn(t, server, outboxTable, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`, `CREATE ROLE relay LOGIN REPLICATION`)
	standby := standbyOf(t, server, map[string]string{"hot_standby_feedback": "on", "wal_retrieve_retry_interval": "500ms"})
	r.dsn = strings.Replace(standby.DSN(r.db.Name), "postgres@", "relay@", 1) + "&target_session_attrs=standby"
	p := &relay{r.launch(t, "-slot.create").Listening(t)}
	wait.Until(t, patience, "the slot is created", func(ctx context.Context) error {
		r.db.Exec(t, `SELECT pg_log_standby_snapshot()`)
		status, err := p.Status(ctx)
		if err == nil && status.State != "streaming" {
			err = errors.New(status.State)
		}
		return err
	})

	execAt(t, standby.DSN(r.db.Name), `SELECT pg_wal_replay_pause()`)
	r.insert(t, "r1")
	p.awaitRedFor(t, "replay is paused")
	execAt(t, standby.DSN(r.db.Name), `SELECT pg_wal_replay_resume()`)
	r.records(t, "r1")
	p.AwaitReady(t)

	stop(t, server)
	p.awaitRedFor(t, "not connected to its primary")
}

func TestStandbyRelayForgetsEarlierFailures(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.stream(t)
	r.dsn = strings.Replace(r.dsn, "postgres@", r.db.Name+"@", 1)
	r.db.Exec(t, `CREATE ROLE `+r.db.Name+` LOGIN REPLICATION`)
	standby := r.launch(t)
	standby.Await(t, 0, "waiting for the replication slot")
	for range 2 {
		mark := standby.Mark()
		r.db.Exec(t, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = current_database()`)
		lost := standby.Await(t, mark, "replication session lost, connecting again")
		if _, continued := procs.LineField(lost.Text, "failing_for"); continued {
			t.Errorf("a new failure continues an old one: %s", lost.Text)
		}
		standby.Await(t, mark, "replication session restored")
	}
}

func TestSlotCreationOnStandbyOfIdlePrimary(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 16), Settings: map[string]string{"autovacuum": "off"}})
	r := newRigOn(t, server, outboxTable, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`)
	standby := standbyOf(t, server, map[string]string{"hot_standby_feedback": "on"})
	// The background writer would log the running transactions once more, within 15 s.
	bgwriter := scalar[int](t, r.db.DSN, `SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'`)
	if err := syscall.Kill(bgwriter, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	r.dsn = standby.DSN(r.db.Name) + "&target_session_attrs=standby"
	p := r.launch(t, "-slot.create", "-slot.create.timeout", "1s").Listening(t)
	const advice = "SELECT pg_log_standby_snapshot()"
	(&relay{p}).awaitRetry(t, "timeout", advice)
	wait.Until(t, patience, "the slot is created", func(ctx context.Context) error {
		r.db.Exec(t, advice)
		status, err := p.Status(ctx)
		if err == nil && status.State != "streaming" {
			err = errors.New(status.State)
		}
		return err
	})
	r.insert(t, "r1")
	r.records(t, "r1")
	p.Stop(t)
}
