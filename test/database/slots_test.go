package database_test

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// TestServerCrashRepeatsNothing crashes the server after a checkpoint, so that its record of what was confirmed goes
// back. A relay that lives through it knows where it was; a new one has only the slot, and repeats what the slot forgot.
func TestServerCrashRepeatsNothing(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{})
	r := newRigOn(t, server, outboxTable)
	p := r.stream(t)
	r.insert(t, "r1")
	r.records(t, "r1")
	r.awaitConfirmed(t)
	r.db.Exec(t, `CHECKPOINT`)
	r.insert(t, "r2", "r3")
	r.records(t, "r3")
	r.awaitConfirmed(t)
	before := scalar[string](t, r.db.DSN, `SELECT confirmed_flush_lsn::text FROM pg_replication_slots`)
	crash(t, server)
	mark := p.Mark()
	if !scalar[bool](t, r.db.DSN, `SELECT pg_current_wal_lsn() >= '`+before+`'`) {
		t.Fatal("the server lost WAL in the crash")
	}
	p.Await(t, mark, "streaming")
	r.insert(t, "r4")
	if diff := cmp.Diff([]string{"r1", "r2", "r3", "r4"}, ids(r.records(t, "r4"))); diff != "" {
		t.Errorf("records of a relay that lived through it (-want +got):\n%s", diff)
	}
	r.awaitConfirmed(t)
	p.Stop(t)
	crash(t, server)
	p = r.stream(t)
	r.insert(t, "r5")
	got := ids(r.records(t, "r5"))
	if firsts := strings.Join(firstAppearances(got), " "); firsts != "r1 r2 r3 r4 r5" {
		t.Errorf("records of a new relay %v: first appearances %s", got, firsts)
	}
	p.Stop(t)
}

func crash(t testing.TB, server *pgserver.Server) {
	t.Helper()
	if err := server.Restart(wait.Context(t, patience), pgserver.Immediate); err != nil {
		t.Fatal(err)
	}
}

func firstAppearances(all []string) []string {
	var out []string
	seen := map[string]bool{}
	for _, id := range all {
		if !seen[id] {
			seen[id] = true
			out = append(out, id)
		}
	}
	return out
}

// TestSlotMovedByAnother advances the slot behind a relay's back. Without a progress table, it can only warn.
func TestSlotMovedByAnother(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	p := r.stream(t, "-progress.table", "none")
	r.insert(t, "r1")
	r.records(t, "r1")
	r.awaitConfirmed(t)
	p.Send(t, syscall.SIGSTOP)
	wait.Until(t, patience, "the walsender has gone", func(ctx context.Context) error {
		var free bool
		return queryAt(ctx, r.db.DSN, `SELECT 1 / (NOT active)::int = 1 FROM pg_replication_slots, pg_terminate_backend(coalesce(active_pid, 0)) WHERE slot_name = current_database()`, &free)
	})
	r.insert(t, "r2")
	r.db.Exec(t, `SELECT pg_replication_slot_advance(current_database(), pg_current_wal_lsn())`)
	mark := p.Mark()
	p.Send(t, syscall.SIGCONT)
	line := p.Await(t, mark, "the slot was advanced by another client; this process did not relay the events between the two positions")
	if level, _ := procs.LineField(line.Text, "level"); level != "warn" {
		t.Errorf("level %s, want warn", level)
	}
	r.insert(t, "r3")
	if got := strings.Join(ids(r.records(t, "r3")), " "); got != "r1 r3" {
		t.Errorf("records %s, want r1 r3", got)
	}
	p.Stop(t)
}
