package recovery_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// These tests leave events waiting that exist only in the slot: deleted rows and logical messages.

const (
	withMessages    = "message.prefix.include.list=outbox"
	recreateSlotSQL = `SELECT pg_drop_replication_slot('outbox_relay'); SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`
	slotPositionSQL = `SELECT confirmed_flush_lsn::text FROM pg_replication_slots WHERE slot_name = 'outbox_relay'`
)

// withTableAndMessages returns a rig without slot recovery that relays rows and logical messages. It starts nothing.
func withTableAndMessages(t *testing.T) *rig {
	t.Helper()
	config := deployment.Config{FakeKafka: true, IgnoreValues: true, Options: []string{withMessages}}
	r := &rig{Deployment: deployment.New(t, config), t: t}
	r.Exec(`GRANT SELECT ON outbox TO outbox_relay`)
	return r
}

func (r *rig) writeRow(key string, version int) (id string) {
	r.t.Helper()
	return deployment.Query[string](r.Deployment, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), $1, $2, 'Changed', jsonb_build_object('version', $3::int)) RETURNING id::text`, r.AggregateType("public"), key, version)
}

func (r *rig) writeDeletedRow(key string, version int) {
	r.t.Helper()
	r.Exec(`DELETE FROM outbox WHERE id = $1::text::uuid`, r.writeRow(key, version))
}

func (r *rig) writeMessage(key string, version int) {
	r.t.Helper()
	r.Exec(`WITH logged AS (INSERT INTO audit.ledger VALUES (gen_random_uuid(), $1, $2, jsonb_build_object('version', $3::int)) RETURNING *)
		SELECT pg_logical_emit_message(true, 'outbox',
			jsonb_build_object('id', event, 'aggregatetype', kind, 'aggregateid', key, 'type', 'Changed', 'payload', body)::text) FROM logged`,
		r.AggregateType("public"), key, version)
}

// writeOlderRows writes the events that writeOnlyToSlot follows.
func (r *rig) writeOlderRows() {
	r.t.Helper()
	r.writeRow("deleted", 1)
	r.writeRow("message", 1)
}

// writeOnlyToSlot ends two keys on events that no table has.
func (r *rig) writeOnlyToSlot() {
	r.t.Helper()
	r.writeDeletedRow("deleted", 2)
	r.writeMessage("message", 2)
}

// printedOptionsOfExit returns the options in the error with which the relay has exited.
func (r *rig) printedOptionsOfExit() []string {
	r.t.Helper()
	message, _ := procs.LineField(r.awaitLog(0, `"exit_code":3`).Text, "error")
	return printed.Options(r.t, message)
}

func TestAdviceForMovedSlotSendsItsWaitingEvents(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]string{"advanced": advanceSlotSQL, "read": readSlotSQL, "recreated": recreateSlotSQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := withTableAndMessages(t)
			r.SetUp("-slot.create")
			r.relay = r.Relay("-slot.create").Streaming(t)
			r.stopRelay()
			r.writeOlderRows()
			r.Exec(move)
			r.writeOnlyToSlot()
			r.relay = r.Relay()
			r.relay.MustEnd(t, exitOperator, replacedMessage, "Debezium")

			r.relay = r.Relay(r.printedOptionsOfExit()...).Streaming(t)
			r.stopRelay()
			r.relay = r.Relay().Streaming(t)
			r.requireNewestLast()
		})
	}
}

// startHeldSnapshot starts a relay whose snapshot waits at its first row until release is called.
func (r *rig) startHeldSnapshot(options ...string) (release func()) {
	r.t.Helper()
	gate := r.Connect()
	_, err := gate.Exec(r.Context(), `SELECT pg_advisory_lock(7)`)
	r.must(err)
	r.relay = r.Relay(append(options, "-snapshot.where", "pg_advisory_xact_lock_shared(7) IS NOT NULL")...)
	r.Await(`SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 7 AND NOT granted)`)
	return func() { r.must(gate.Close(r.Context())) }
}

// The slot is accepted before its skipped rows are sent, so only the record of the snapshot remembers them.
func TestInterruptedSnapshotKeepsMovedSlot(t *testing.T) {
	t.Parallel()
	r := withTableAndMessages(t)
	r.SetUp("-slot.create")
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.stopRelay()
	r.writeOlderRows()
	r.Exec(advanceSlotSQL)
	r.writeOnlyToSlot()
	release := r.startHeldSnapshot("-snapshot.mode", "when_needed")
	r.relay.Kill(t)
	release()

	r.Relay().MustEnd(t, exitConfig, "was not finished")
	r.relay = r.Relay("-snapshot.mode", "when_needed").Streaming(t)
	r.requireNewestLast()
}

func TestLostMarkerDoesNotCostReadableSlot(t *testing.T) {
	t.Parallel()
	r := withTableAndMessages(t)
	r.RecordSlot().CreateSlot()
	r.Exec(`SELECT pg_copy_logical_replication_slot('outbox_relay', 'outbox_relay_snapshot')`)
	r.writeOlderRows()
	r.InvalidateSlot()
	r.Await(`SELECT bool_and(wal_status = 'lost') FROM pg_replication_slots`)
	r.Exec(recreateSlotSQL)
	r.writeOnlyToSlot()

	r.relay = r.Relay("-snapshot.mode", "when_needed").Streaming(t)
	r.requireNewestLast()
	r.Await(`SELECT count(*) = 1 FROM pg_replication_slots`)
}

func TestMarkerKeepsEventsOfSlotThatIsLostDuringSnapshot(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]string{"dropped": `SELECT pg_drop_replication_slot('outbox_relay')`, "recreated": recreateSlotSQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := withTableAndMessages(t)
			r.RecordSlot()
			r.writeOlderRows()
			release := r.startHeldSnapshot("-snapshot.mode", "when_needed")
			r.writeOnlyToSlot()
			r.Exec(fault)
			release()

			r.relay.Streaming(t)
			r.requireNewestLast()
			r.Await(`SELECT count(*) = 1 FROM pg_replication_slots`)
		})
	}
}

const deletedMessage = "1 unsent events whose rows were deleted"

// stopBeforeRecovery makes the next start want a recovery, while the slot holds a deleted row. It requires that start to refuse.
func stopBeforeRecovery(t *testing.T, fault func(*rig)) *rig {
	t.Helper()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true})
	fault(r)
	r.writeDeletedRow("deleted", 2)
	r.Exec(r.InsertSQL())
	r.requireStopBeforeRecovery(deletedMessage)
	return r
}

func TestRecoveryOfMovedSlotStopsForDeletedRow(t *testing.T) {
	t.Parallel()
	r := stopBeforeRecovery(t, func(r *rig) {
		r.writeRow("deleted", 1)
		r.Exec(advanceSlotSQL)
	})
	r.keepSlotAsAdvised()
	r.AwaitDelivery()
	r.stopRelay()
	r.restart()
	r.awaitCheckpoint()
	r.requireNewestLast()
}

// This recovery would advance the slot.
func TestRecoveryOfUnpublishedRowsStopsForDeletedRow(t *testing.T) {
	t.Parallel()
	r := stopBeforeRecovery(t, func(r *rig) {
		r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
		r.writeRow("unpublished", 1)
		r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE outbox`)
	})
	r.drainAsAdvised()
	r.requireNewestLast()
}

// keepSlotAsAdvised accepts a readable slot, and streams it with the options of the exit message.
func (r *rig) keepSlotAsAdvised() (options []string) {
	r.t.Helper()
	r.followAdvice(r.awaitLog(0, `"exit_code":3`))
	options = r.printedOptionsOfExit()
	r.relay = r.Relay(options...).Streaming(r.t)
	deployment.DB(r.Server).AwaitConfirmed(r.t, "outbox_relay", r.relay.Done())
	return options
}

// drainAsAdvised sends the events of the slot, and then the rows that an audit finds missing.
func (r *rig) drainAsAdvised() {
	r.t.Helper()
	audit := r.Relay(append(r.keepSlotAsAdvised(), "-table.include.list", "public.outbox", "-verify", "true")...)
	audit.MustEnd(r.t, exitOperator, "-resend")
	r.MustShell(printed.Commands(r.t, audit.Stdout(), printed.Shell) + " -resend.confirm")
}

// stopAtCheckpoint returns a rig whose stopped relay has a checkpoint and knows the state of its publication.
func stopAtCheckpoint(t *testing.T, config deployment.Config) *rig {
	t.Helper()
	r := setUp(t, config)
	r.relay = r.Relay().Streaming(t)
	r.awaitCheckpoint()
	r.Exec(r.InsertSQL())
	r.awaitCheckpoint()
	r.Await(`SELECT bool_and(state ->> 'publications' IS NOT NULL) FROM outbox_relay`)
	r.stopRelay()
	return r
}

// requireStopBeforeRecovery requires the next start to exit without moving the slot.
func (r *rig) requireStopBeforeRecovery(message string) {
	r.t.Helper()
	before := deployment.Query[string](r.Deployment, slotPositionSQL)
	r.Relay("-check").MustEnd(r.t, exitOperator, message)
	r.relay = r.Relay()
	r.relay.MustEnd(r.t, exitOperator, message)
	if after := deployment.Query[string](r.Deployment, slotPositionSQL); after != before {
		r.t.Fatalf("the slot was moved from %s to %s", before, after)
	}
}

// Without publish_via_partition_root, the slot has a row under the OID of its partition.
func TestRecoveryStopsForDeletedRowOfPartition(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true, Table: `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id)) PARTITION BY HASH (id);
		CREATE TABLE outbox_all PARTITION OF outbox FOR VALUES WITH (MODULUS 1, REMAINDER 0)`})
	r.Exec(`ALTER PUBLICATION outbox_relay SET (publish_via_partition_root = false)`)
	r.writeDeletedRow("deleted", 1)
	r.Exec(`ALTER PUBLICATION outbox_relay SET (publish_via_partition_root = true)`)
	r.requireStopBeforeRecovery(deletedMessage)
}

func TestRecoveryKeepsEventsOfDroppedTable(t *testing.T) {
	t.Parallel()
	const message = "1 unsent events of a dropped table"
	config := deployment.Config{FakeKafka: true, Schemas: []string{"public", "billing"}}
	t.Run("unpublished rows", func(t *testing.T) {
		t.Parallel()
		r := stopAtCheckpoint(t, config)
		r.Exec(r.insertBillingSQL())
		r.Exec(`DROP SCHEMA billing CASCADE; ALTER PUBLICATION outbox_relay DROP TABLE outbox`)
		r.writeRow("unpublished", 1)
		r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE outbox`)
		r.requireStopBeforeRecovery(message)
		r.drainAsAdvised()
		r.requireNewestLast()
	})
	t.Run("moved slot", func(t *testing.T) {
		t.Parallel()
		r := stopAtCheckpoint(t, config)
		r.writeRow("skipped", 1)
		r.Exec(advanceSlotSQL)
		r.Exec(r.insertBillingSQL())
		r.Exec(`DROP SCHEMA billing CASCADE`)
		r.restart()
		r.awaitLog(0, "slot recovery complete")
		r.requireNewestLast()
		if log := r.relay.Stderr(); !strings.Contains(log, message) {
			t.Errorf("no warning in:\n%s", log)
		}
	})
}

const uncheckedMessage = "cannot check the replication slot for events whose rows were deleted"

// A relay takes the time that a large backlog needs, so -check must not fail at its own timeout.
func TestCheckWarnsIfSlotTakesLongToRead(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true})
	r.writeRow("skipped", 1)
	r.Exec(advanceSlotSQL)
	r.Exec(`ALTER FUNCTION pg_logical_slot_get_binary_changes RENAME TO original_changes;
		CREATE FUNCTION pg_catalog.pg_logical_slot_get_binary_changes(name, pg_lsn, int, VARIADIC text[]) RETURNS TABLE (data bytea)
			LANGUAGE sql AS 'SELECT NULL::bytea FROM pg_advisory_xact_lock_shared(7)'`)
	_, err := r.Connect().Exec(r.Context(), `SELECT pg_advisory_lock(7)`)
	r.must(err)
	r.Relay("-check").MustEnd(t, 0, uncheckedMessage)
}

// The check for deleted rows reads a copy of the slot.
func TestRecoveryWithoutFreeSlotWarnsAboutDeletedRows(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.stopRelay()
	r.Exec(`SELECT pg_create_physical_replication_slot('other_' || n) FROM generate_series(2, current_setting('max_replication_slots')::int) n`)
	r.AwaitWrites()
	r.Exec(advanceSlotSQL)
	r.Relay("-check").MustEnd(t, 0, uncheckedMessage)
	r.restart()
	warning := r.awaitLog(0, uncheckedMessage)
	r.awaitLog(warning.N, "slot recovery complete")
	r.RequireDelivered()
}

// The limit leaves no connection for the check for deleted rows, besides those that a starting stream has.
func TestRecoveryOfMovedSlotNeedsNoFurtherConnection(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true})
	r.writeRow("skipped", 1)
	r.Exec(advanceSlotSQL)
	r.writeRow("waiting", 1)
	r.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 3`)
	r.restart()
	r.awaitLog(0, startedMessage)
	r.requireNewestLast()
}
