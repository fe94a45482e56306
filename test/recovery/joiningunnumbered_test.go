package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// These tables join a relay with slot recovery, and are too large for -setup to number their rows.

const skipRows = "-snapshot.mode=no_data"

// withLargeTable sets up only public.outbox. The table late.outbox has no position, and is not published.
func withLargeTable(t *testing.T) *rig {
	t.Helper()
	config := deployment.Config{Table: numberedTable, Schemas: []string{"public", "late"}, FakeKafka: true}
	r := &rig{Deployment: deployment.BeforeSetup(t, config), t: t}
	r.SetUp(onlyFirstTable...)
	r.Exec(`ALTER TABLE late.outbox DROP position`)
	r.enlargeLateTable()
	return r
}

// enlargeLateTable fills more than 8 MB with rows that are rolled back.
func (r *rig) enlargeLateTable() {
	r.t.Helper()
	r.Exec(`ALTER TABLE late.outbox ADD padding text DEFAULT repeat('x', 800), SET (fillfactor = 10, autovacuum_enabled = off)`)
	r.Exec(`BEGIN; DO $$ BEGIN FOR i IN 1..1100 LOOP ` + r.lateEventSQL(0) + `; END LOOP; END $$; ROLLBACK`)
}

// beforeLargeTableJoins also starts a relay, which has created its slot, and polls until acceptTopic is called.
func beforeLargeTableJoins(t *testing.T) (r *rig, acceptTopic func()) {
	t.Helper()
	r = withLargeTable(t)
	acceptTopic = r.RejectTopic(r.Topic("public"))
	r.Exec(r.InsertSQL())
	r.relay = r.Relay(onlyFirstTable...)
	r.awaitLog(0, "replication slot created")
	r.Await(`SELECT bool_and(NOT fresh) FROM outbox_relay`)
	return r, acceptTopic
}

// setUpLargeTable runs -setup for both tables.
func (r *rig) setUpLargeTable(snapshotMode string, exitCode int, phrases ...string) {
	r.t.Helper()
	r.Relay(snapshotMode, "-slot.recover", "-setup", "-setup.url", r.AdminURL()).MustEnd(r.t, exitCode, phrases...)
}

// numberRows runs the SQL that the refusal of -setup recommends.
func (r *rig) numberRows(snapshotMode string) {
	r.t.Helper()
	r.ApplyDDL(snapshotMode, "-mode=polling", "-print-ddl=adopt")
}

// requireLargeTableDelivered writes another event to that table, and restarts the relay for both tables.
func (r *rig) requireLargeTableDelivered(acceptTopic func()) {
	r.t.Helper()
	r.Exec(r.lateEventSQL(2))
	acceptTopic()
	r.relay.Stop(r.t)
	r.relay = r.Relay(skipRows).Streaming(r.t)
	r.RequireDelivered()
}

// Polling would send the table's new rows first, and the stream would then send the older events.
func TestNewRowsDoNotOvertakeEventsWithoutAPosition(t *testing.T) {
	t.Parallel()
	for name, followAdvice := range map[string]func(r *rig, acceptTopic func()){
		"number the rows": func(r *rig, _ func()) { r.numberRows(skipRows) },
		"wait for the stream": func(r *rig, acceptTopic func()) {
			acceptTopic()
			r.awaitLog(0, "confirmed_lsn")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, acceptTopic := beforeLargeTableJoins(t)
			r.Exec(publishLateSQL)
			r.Exec(r.lateEventSQL(1))
			r.setUpLargeTable(skipRows, 2, "would overtake", "no_data", "confirmed_lsn", "-mode polling -print-ddl=adopt")

			followAdvice(r, acceptTopic)
			r.setUpLargeTable(skipRows, 0)
			r.requireLargeTableDelivered(acceptTopic)
		})
	}
}

func TestUnpublishedTableJoinsWhileTheRelayPolls(t *testing.T) {
	t.Parallel()
	r, acceptTopic := beforeLargeTableJoins(t)
	r.setUpLargeTable(skipRows, 0)
	r.requireLargeTableDelivered(acceptTopic)
}

// A polling relay rejects these modes, but the advice adds -mode polling only to print some SQL.
func TestRowsCanBeNumberedWithEverySnapshotMode(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"-snapshot.mode=always", "-snapshot.mode=initial_only"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r, acceptTopic := beforeLargeTableJoins(t)
			r.Exec(r.lateEventSQL(1))
			r.setUpLargeTable(mode, 2, "-mode polling -print-ddl=adopt")

			r.numberRows(mode)
			r.setUpLargeTable(mode, 0)
			r.requireLargeTableDelivered(acceptTopic)
		})
	}
}
