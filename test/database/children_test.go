package database_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func (r *rig) insertInto(t testing.TB, table, id string) {
	t.Helper()
	r.db.Exec(t, `INSERT INTO `+table+` (id, aggregatetype, aggregateid, payload) VALUES ($1, 'all', 'k', 'payload')`, id)
}

// requireRecords waits for the last id, and requires that the topic has exactly these.
func (r *rig) requireRecords(t testing.TB, want ...string) {
	t.Helper()
	if got := ids(r.records(t, want[len(want)-1])); !slices.Equal(got, want) {
		t.Fatalf("records %q, want %q", got, want)
	}
}

// resendAsAdvised runs the command in the output of -verify.
func resendAsAdvised(t *testing.T, audit *relay) {
	t.Helper()
	command := printed.Commands(t, audit.Stdout(), printed.Shell)
	program := filepath.Dir(proctest.Build(t, procs.RelayPackage)) + "/"
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", program+command+" -resend.confirm").CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

func TestPublishedChildrenAreStreamedOnce(t *testing.T) {
	t.Parallel()
	for name, list := range map[string]string{"parent is listed": "public.outbox", "children match too": "public.outbox.*"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable, `CREATE TABLE outbox_old (note text) INHERITS (outbox)`, `CREATE SCHEMA chunks`)
			r.insertInto(t, "outbox_old", "snapshot")
			args := []string{"-table.include.list", list, "-publication.autocreate.mode=all_tables", "-snapshot.mode=initial"}
			p := r.stream(t, args...)
			r.insert(t, "parent")
			r.insertInto(t, "outbox_old", "child")
			r.db.Exec(t, `CREATE TABLE chunks.chunk_1 () INHERITS (outbox_old); CREATE TABLE outbox_new () INHERITS (outbox)`)
			r.insertInto(t, "chunks.chunk_1", "grandchild")
			r.insertInto(t, "outbox_new", "new")
			r.requireRecords(t, "snapshot", "parent", "child", "grandchild", "new")
			p.AwaitReady(t)
			r.launch(t, append(args, "-verify=true")...).MustEnd(t, 0, "OK: all 5 events")
		})
	}
}

func TestChildThatIsNotStreamedIsReportedAndRepaired(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		create  string
		repairs []string
	}{
		"unpublished": {`CREATE TABLE`, []string{"ADD TABLE"}},
		"unlogged":    {`CREATE UNLOGGED TABLE`, []string{"SET LOGGED", "ADD TABLE"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable, `ALTER TABLE outbox ADD position bigserial`, `CREATE TABLE outbox_2026 () INHERITS (outbox)`)
			p := r.stream(t)
			r.insertInto(t, "outbox_2026", "r1")
			r.db.Exec(t, test.create+` outbox_2027 () INHERITS (outbox)`)
			r.insertInto(t, "outbox_2027", "r2")
			r.insert(t, "r3")
			p.mustTurnRed(t, "public.outbox_2027")
			for _, repair := range test.repairs {
				r.db.Exec(t, r.repairOf(t, repair))
			}
			p.AwaitReady(t)

			audit := r.launch(t, "-verify=true")
			audit.MustEnd(t, exitHuman, "1 missing")
			resendAsAdvised(t, audit)
			r.insertInto(t, "outbox_2027", "r4")
			r.requireRecords(t, "r1", "r3", "r2", "r3", "r4")
		})
	}
}

func TestCommandsDoNotLeaveOutListedTables(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `CREATE VIEW outbox_view AS TABLE outbox`)
	p := r.stream(t)
	r.insert(t, "r1")
	r.records(t, "r1")
	p.Stop(t)
	r.db.Exec(t, `CREATE UNLOGGED TABLE outbox_fast (LIKE outbox)`)
	r.insertInto(t, "outbox_fast", "r2")
	r.dropSlot(t) // so that nothing is pending

	for _, other := range []string{"public.outbx", `public\.outbox_view`, "outbox_fast", `^public[.]outbx$`, `public."outbox_fast"`} {
		for _, command := range []string{"-verify=true", "-resend=true"} {
			r.launch(t, "-table.include.list", "public.outbox, "+other, command).MustEnd(t, exitConfig, "which is not a table")
		}
	}
	const list = `-table.include.list=public.outbox.*,tenant_.*\.outbox`
	audit := r.launch(t, list, "-verify=true")
	audit.MustEnd(t, exitHuman, "1 missing")
	resendAsAdvised(t, audit)
	r.launch(t, list, "-verify=true").MustEnd(t, 0, "OK: all 2 events")
}
