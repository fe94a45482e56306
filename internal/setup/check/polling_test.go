package check_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/check"
)

// A relay needs what the mode needs that it starts in, until it has changed to the one
// that it was asked for.
func TestChangeOfModeNeedsBothSides(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	slot := r.config.Replication.Slot
	r.db.Exec(t, "SELECT pg_create_logical_replication_slot('"+slot+"', 'pgoutput')")
	r.track(t)
	r.config.Mode = progress.Polls
	if report := r.run(t); len(find(report, "postgresql.start")) != 1 {
		t.Errorf("a start is not foreseen:\n%s", text(t, report))
	}
	r.db.Exec(t, "DROP PUBLICATION outbox_relay")
	report := r.run(t)
	if f := worst(t, report, "postgresql.publication"); f.Level != check.Error {
		t.Errorf("a missing publication is not told:\n%s", text(t, report))
	}
	r.db.Exec(t, "UPDATE outbox_relay SET mode = 'polling', fresh = false")
	if report := r.run(t); len(find(report, "postgresql.publication")) != 0 {
		t.Errorf("polling needs no publication:\n%s", text(t, report))
	}

	r.config.Mode, r.config.Replication.CreateSlot = progress.Streams, false
	r.db.Exec(t, "CREATE PUBLICATION outbox_relay FOR TABLE public.outbox WITH (publish = 'insert')")
	r.db.Exec(t, "SELECT pg_drop_replication_slot('"+slot+"')")
	if report := r.run(t); report.ExitCode != 0 || len(find(report, "postgresql.mode")) != 1 {
		t.Errorf("the change back to the WAL makes the slot:\n%s", text(t, report))
	}

	r.db.Exec(t, "DROP PUBLICATION outbox_relay")
	report = r.run(t)
	if f := worst(t, report, "postgresql.publication"); f.Level != check.Error || f.Repair == "" || report.ExitCode != 2 {
		t.Errorf("a start polls until there is a publication:\n%s", text(t, report))
	}
}

// A relay that reads the WAL must know whether the table was polled before.
func TestProgressTableThatMayNotBeRead(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.db.Exec(t, "CREATE TABLE outbox_relay (name text, outbox regclass, mode text, fresh boolean, version bigint)")
	f := worst(t, r.run(t), "postgresql.mode")
	if f.Level != check.Error {
		t.Fatalf("a start would fail, but: %+v", f)
	}
	r.db.Exec(t, f.Repair)
	if report := r.run(t); report.ExitCode != 0 {
		t.Errorf("after %q:\n%s", f.Repair, text(t, report))
	}
}
