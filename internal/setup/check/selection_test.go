package check_test

import (
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

const aboutSnapshot = "postgresql.snapshot"

var misspelled = dbstate.RowSelection{Where: "sentAt IS NULL"}

// newSnapshotRig has one row, and has never been started.
func newSnapshotRig(t *testing.T, mode progress.Mode) *rig {
	t.Helper()
	r := newRig(t, nil)
	r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role+"; INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', '1', 'Created', '{}')")
	if r.config.Mode = mode; mode == progress.Polls {
		r.track(t)
	}
	return r
}

func (r *rig) runWithSnapshot(t *testing.T, mode start.SnapshotMode, chosen dbstate.RowSelection) check.Report {
	t.Helper()
	r.config.Replication.Snapshot, r.config.Replication.Selection = mode, chosen
	r.config.Polling.Before, r.config.Polling.Selection = mode != start.NoData, chosen
	return r.run(t)
}

func expectNoSnapshot(t *testing.T, report check.Report) {
	t.Helper()
	if report.ExitCode != 0 || len(find(report, aboutSnapshot)) > 0 {
		t.Errorf("no snapshot is due, but got exit code %d and\n%s", report.ExitCode, text(t, report))
	}
}

func TestSelectionOfADueSnapshot(t *testing.T) {
	t.Parallel()
	for _, mode := range []progress.Mode{progress.Streams, progress.Polls} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			r := newSnapshotRig(t, mode)
			for want, chosen := range map[string]dbstate.RowSelection{
				"42703": misspelled,
				"22007": {Where: "now() > 'yesterdy'"},
				"08P01": {Where: "type = $1"},
				"42601": {OrderBy: "id; SELECT 1"},
			} {
				expect(t, r.runWithSnapshot(t, start.Initial, chosen), 2, aboutSnapshot, check.Error, "public.outbox", want, "check -snapshot.")
			}
			failsForEachRow := dbstate.RowSelection{Where: "1 / (length(aggregateid) - 1) = 1 -- comment", OrderBy: "type -- comment"}
			expect(t, r.runWithSnapshot(t, start.Initial, failsForEachRow), 0, aboutSnapshot, check.OK)
			expectNoSnapshot(t, r.runWithSnapshot(t, start.NoData, misspelled))
		})
	}
}

func TestSelectionBehindALockIsAWarning(t *testing.T) {
	t.Parallel()
	r := newSnapshotRig(t, progress.Streams)
	r.db.Exec(t, "CREATE TABLE sent (id uuid); GRANT SELECT ON sent TO "+r.role)
	if _, err := r.db.Connect(t).Exec(t.Context(), "BEGIN; LOCK sent"); err != nil {
		t.Fatal(err)
	}
	report := r.runWithSnapshot(t, start.Initial, dbstate.RowSelection{Where: "id NOT IN (SELECT id FROM public.sent)"})
	expect(t, report, 0, aboutSnapshot, check.Warning, "could not be checked", "lock timeout")
}

func TestSelectionAfterPollingHasStarted(t *testing.T) {
	t.Parallel()
	r := newSnapshotRig(t, progress.Polls)
	r.db.Exec(t, "UPDATE outbox_relay SET fresh = false")
	expectNoSnapshot(t, r.runWithSnapshot(t, start.Initial, misspelled))

	// Only a table that joins gets a snapshot.
	r.db.Exec(t, "CREATE TABLE joined (LIKE outbox INCLUDING ALL)")
	var err error
	if r.config.Replication.Tables.IncludeTables, err = dbstate.ParseList("public.outbox,public.joined"); err != nil {
		t.Fatal(err)
	}
	r.track(t, "public.joined")
	expect(t, r.runWithSnapshot(t, start.Initial, misspelled), 2, aboutSnapshot, check.Error, "public.joined")
}

// With snapshot.mode=always, a standby reads a snapshot when it takes over.
func TestSelectionBesideALeader(t *testing.T) {
	t.Parallel()
	r := newSnapshotRig(t, progress.Streams)
	slot := r.config.Replication.Slot
	r.db.Exec(t, "SELECT pg_create_logical_replication_slot('"+slot+"', 'pgoutput')")
	config, err := pgconn.ParseConfig(r.db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	config.RuntimeParams["replication"] = "database"
	leader, err := pgconn.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = leader.Close(t.Context()) }()
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'outbox_relay'"}}
	if err := pglogrepl.StartReplication(t.Context(), leader, slot, 0, options); err != nil {
		t.Fatal(err)
	}
	expectNoSnapshot(t, r.runWithSnapshot(t, start.Initial, misspelled))
	report := r.runWithSnapshot(t, start.Always, misspelled)
	expect(t, report, 2, aboutSnapshot, check.Error, "42703")
	if !strings.Contains(text(t, report), "would wait as a standby") {
		t.Errorf("the slot has no reader:\n%s", text(t, report))
	}
}
