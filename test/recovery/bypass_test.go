package recovery_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const (
	advanceSlotSQL = `SELECT pg_replication_slot_advance('outbox_relay', pg_current_wal_lsn())`
	readSlotSQL    = `SELECT count(*) FROM pg_logical_slot_get_binary_changes('outbox_relay', NULL, NULL,
		'proto_version', '1', 'publication_names', 'outbox_relay')`
)

// stopRelay stops the relay, and waits until the server has released the slot.
func (r *rig) stopRelay() {
	r.t.Helper()
	r.relay.Stop(r.t)
	r.awaitIdleSlot()
}

func (r *rig) awaitIdleSlot() {
	r.t.Helper()
	r.Await(`SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE active)`)
}

// beginWithPruner is begin with a pruner that deletes every row as soon as it may. An event whose
// row it deletes too early never arrives.
func (r *rig) beginWithPruner() {
	r.t.Helper()
	r.begin()
	r.Pruner("-interval", "1s")
}

// awaitRunningPruner waits until that pruner has deleted every row that a table has now.
func (r *rig) awaitRunningPruner(table string) {
	r.t.Helper()
	highest := deployment.Query[int64](r.Deployment, `SELECT max(position) FROM `+table)
	r.Await(`SELECT min(position) > $1 FROM `+table, highest)
}

// requireNewestLast requires every event to arrive, and each key to end on its newest one.
func (r *rig) requireNewestLast() {
	r.t.Helper()
	r.requireComplete()
	if stale := judge.StaleKeys(r.Committed(), r.Consumer.Records()); len(stale) > 0 {
		r.t.Errorf("keys that end on an old event: %v", stale)
	}
}

func (r *rig) requireNoRecovery() {
	r.t.Helper()
	if log := r.relay.Stderr(); strings.Contains(log, startedMessage) {
		r.t.Fatalf("a needless recovery:\n%s", log)
	}
}

// A slot manager advances its copy of a slot in this way, so restart_lsn can stay where it was.
func TestSlotMovedByAnotherProgram(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.beginWithPruner()
	for _, move := range []string{advanceSlotSQL, readSlotSQL} {
		r.stopRelay()
		commit := r.openWriter() // holds restart_lsn back
		r.AwaitWrites()
		r.Exec(move)
		commit()
		r.restart()
		r.awaitLog(0, `"cause":"slot_recreated"`)
		r.awaitLog(0, "slot recovery complete")
		r.awaitCheckpoint()
	}
	r.survive("slot_recreated", func() { r.Outage(func() { r.Exec(advanceSlotSQL) }) })
	r.awaitRunningPruner("outbox")
	r.RequireDelivered()
	r.requireNewestLast()
}

// Only the comparison with the table is left to find the rows.
func TestSlotAdvancedWithoutAnySign(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.stopRelay()
	r.AwaitWrites()
	r.Exec(advanceSlotSQL)
	r.Exec(`UPDATE outbox_relay SET slot_seen = pg_current_wal_insert_lsn()`)
	r.AwaitWrites()
	r.StopWriting() // or later events would put every key right
	r.restart()
	r.awaitLog(0, `"cause":"rows_not_streamed"`)
	r.awaitLog(0, "slot recovery complete")
	r.requireNewestLast()
}

func TestOneOfTwoTablesIsUnpublished(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{Schemas: []string{"public", "billing"}, FakeKafka: true})
	r.beginWithPruner()
	r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE billing.outbox`)
	r.awaitLog(0, `"cause":"rows_not_streamed"`)
	r.AwaitDelivery() // by polling
	r.awaitMetric("mode_switch_pending", func(v float64) bool { return v == 1 })
	r.stopRelay()
	if n := strings.Count(r.relay.Stderr(), startedMessage); n != 1 {
		t.Errorf("%d recoveries, want one that lasts until the table is published", n)
	}
	r.AwaitWrites()
	r.restart()
	r.AwaitDelivery()
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE billing.outbox`)
	r.awaitCheckpoint()
	r.awaitRunningPruner("billing.outbox")
	r.requireNewestLast()
}

func TestSchemaIsUnpublishedWhileRelayIsStopped(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{Server: pgserver.Config{Major: pgtest.MajorSince(t, 15)}, FakeKafka: true})
	r.Exec(`DROP PUBLICATION outbox_relay; CREATE PUBLICATION outbox_relay FOR TABLES IN SCHEMA public WITH (publish = 'insert')`)
	r.beginWithPruner()
	r.stopRelay()
	r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLES IN SCHEMA public`)
	r.AwaitWrites()
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLES IN SCHEMA public`)
	r.restart()
	r.awaitLog(0, `"cause":"rows_not_streamed"`)
	r.awaitRunningPruner("outbox")
	r.RequireDelivered()
	r.requireNewestLast()
}

// The first checkpoint after a switch must keep what tells polled rows from late ones, because the
// slot can still replay them.
func TestSlotThatReplaysAfterTheSwitchRepeatsNoPrunedEvent(t *testing.T) {
	t.Parallel()
	r := setUpByScript(t, deployment.Config{FakeKafka: true})
	r.CreateSlot()
	r.Exec(`SELECT pg_copy_logical_replication_slot('outbox_relay', 'behind')`)
	r.relay = r.Relay("-mode", "polling").Listening(t)
	r.relay.AwaitReady(t)
	for range 3 {
		r.Exec(r.InsertSQL())
	}
	r.Await(`SELECT mode = 'polling' AND done = 3 FROM outbox_relay`)
	r.relay.Stop(t)
	r.Exec(`DELETE FROM outbox WHERE position < 3`)
	r.restart()
	r.awaitCheckpoint()
	r.Await(`SELECT bool_and(state ? 'publications') AND ` + pgtest.StreamedPastSwitchSQL + ` FROM outbox_relay`)
	r.stopRelay()

	r.DropSlot()
	r.Exec(`SELECT pg_copy_logical_replication_slot('behind', 'outbox_relay')`)
	r.restart()
	r.must(r.Judge().ExactlyOnce())
}

// The oldest row stays, so the pruned positions are not a prefix of the table.
func TestSwitchBackToKeptSlotRepeatsNoPrunedEvent(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}), t: t}
	r.ApplyDDL("-mode", "polling")
	r.CreateSlot()
	r.relay = r.Relay("-mode", "polling").Listening(t)
	r.relay.AwaitReady(t)
	insert := func() {
		r.Exec(r.InsertSQL())
		r.Await(`SELECT mode = 'polling' AND done = (SELECT max(position) FROM outbox) FROM outbox_relay`)
	}
	for range 4 {
		insert()
	}
	r.Exec(`DELETE FROM outbox WHERE position IN (2, 3)`)
	r.Await(`SELECT skipped @> 2::int8 FROM outbox_relay`)
	insert()
	r.relay.Stop(t)
	r.restart()
	r.Await(`SELECT mode = 'replication' FROM outbox_relay`)
	r.must(r.Judge().ExactlyOnce())
}
