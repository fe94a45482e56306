package recovery_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// These tables join a relay that has not finished its start.

// publishLateSQL makes late.outbox readable and published.
const publishLateSQL = `GRANT USAGE ON SCHEMA late TO outbox_relay; GRANT SELECT ON late.outbox TO outbox_relay;
	ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`

// awaitSnapshotOrWriter waits until the relay has taken its snapshot, or logs that a session keeps it from doing so.
func (r *rig) awaitSnapshotOrWriter(applicationName string) {
	r.t.Helper()
	_, err := r.relay.WaitLog(r.Context(), 0, func(line string) bool {
		return strings.Contains(line, `"`+applicationName+`"`) || strings.Contains(line, "snapshot complete")
	})
	r.must(err)
}

// lateWriterSQL names its session, and inserts a row.
func (r *rig) lateWriterSQL() string {
	return `SET application_name = late_writer; ` + r.lateEventSQL(1)
}

// The slot lacks that writer's row, which was inserted before its table was published.
func TestSnapshotOfAllTablesWaitsForAWriterFromBeforeThePublication(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "TABLE public.outbox")
	r.relay.Stop(t)
	commit := r.openTransaction(r.lateWriterSQL())
	r.Exec(publishLateSQL)
	r.relay = r.Relay("-snapshot.mode=always")
	r.awaitSnapshotOrWriter("late_writer")

	commit()
	r.RequireDelivered()
}

// awaitSlotBlockedBy waits until a new slot waits for the transaction of a session.
func (r *rig) awaitSlotBlockedBy(applicationName string) {
	r.t.Helper()
	r.Await(`SELECT EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity ON backend_xid = transactionid
		WHERE NOT granted AND datname = current_database() AND application_name = '` + applicationName + `')`)
}

// PostgreSQL waits for two generations of transactions before it exports a slot's snapshot. That writer is in the third.
func TestExportedSnapshotIsNotUsedForATableThatWasPublishedMeanwhile(t *testing.T) {
	t.Parallel()
	config := deployment.Config{Table: plainTable, Schemas: []string{"public", "late"}, FakeKafka: true}
	r := &rig{Deployment: deployment.BeforeSetup(t, config), t: t}
	r.SetUp(onlyFirstTable...)
	r.Exec(`ALTER TABLE late.outbox RENAME TO unlisted`)
	commitFirst := r.openTransaction(`SET application_name = first; ` + r.InsertSQL())
	r.relay = r.Relay("-snapshot.mode=initial", `-table.include.list=.*[.]outbox`)
	r.awaitSlotBlockedBy("first")
	commitSecond := r.openTransaction(`SET application_name = second; SELECT pg_current_xact_id()`)
	commitFirst()
	r.awaitSlotBlockedBy("second")

	r.Exec(`ALTER TABLE late.unlisted RENAME TO outbox`)
	commitLate := r.openTransaction(r.lateWriterSQL())
	r.Exec(publishLateSQL)
	commitSecond()
	r.awaitSnapshotOrWriter("late_writer")

	commitLate()
	r.RequireDelivered()
}

// joinBeforeFirstCheckpoint returns a running relay whose first checkpoint waits until acceptTopic is called.
// The table late.outbox was set up with one row, and has got a second since.
func joinBeforeFirstCheckpoint(t *testing.T, setupExitCode int, options ...string) (r *rig, acceptTopic func()) {
	t.Helper()
	config := deployment.Config{Table: numberedTable, Schemas: []string{"public", "late"}, FakeKafka: true}
	r = &rig{Deployment: deployment.BeforeSetup(t, config), t: t}
	r.Exec(`CREATE PUBLICATION outbox_relay FOR TABLE public.outbox WITH (publish = 'insert')`)
	r.Exec(`SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`)
	r.SetUp(onlyFirstTable...)
	r.Exec(`ALTER TABLE late.outbox RENAME TO unlisted`)
	acceptTopic = r.RejectTopic(r.Topic("public"))
	r.Exec(r.InsertSQL())
	options = append(options, `-table.include.list=.*[.]outbox`)
	r.relay = r.Relay(options...).Streaming(t)

	r.Exec(`ALTER TABLE late.unlisted RENAME TO outbox`)
	r.Exec(r.lateEventSQL(1))
	r.Relay(append(options, "-setup", "-setup.url", r.AdminURL())...).MustEnd(t, setupExitCode)
	r.Await(`SELECT owner IS NOT NULL AND (SELECT bool_and(fresh) FROM outbox_relay) FROM outbox_relay WHERE outbox = 'late.outbox'::regclass`)
	r.Exec(r.lateEventSQL(2))
	return r, acceptTopic
}

// A relay that finds a slot takes the existing rows on trust in its first checkpoint. Nobody has chosen that for these.
func TestTableThatJoinsBeforeTheFirstCheckpointIsSentFromItsFirstRow(t *testing.T) {
	t.Parallel()
	r, acceptTopic := joinBeforeFirstCheckpoint(t, 2)
	acceptTopic()
	r.RequireDelivered()
}

func TestSkippedRowOfAnEarlyTableDoesNotFollowItsSuccessor(t *testing.T) {
	t.Parallel()
	r, acceptTopic := joinBeforeFirstCheckpoint(t, 0, "-snapshot.mode=no_data")
	r.Exec(`DELETE FROM audit.ledger WHERE key = 'late' AND body ->> 'version' = '1'`) // the judge then rejects that record
	successor := deployment.Query[string](r.Deployment, `SELECT id::text FROM late.outbox WHERE position = 2`)
	r.must(r.Consumer.WaitFor(r.Context(), []judge.Committed{{ID: successor}}))

	acceptTopic()
	r.Await(`SELECT mode = 'replication' AND NOT fresh AND done = 2 AND gap_lo = '{}' FROM outbox_relay WHERE outbox = 'late.outbox'::regclass`)
	r.RequireDelivered()
}

// With exactly-once delivery, a recovery ignores the receipts from before that position, and so would repeat the event.
func TestJoiningTableDatesFromItsSetupAndNotFromItsFirstCheckpoint(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, numberedTable, "TABLE public.outbox")
	r.awaitCheckpoint()
	r.relay.Stop(t)
	r.SetUp()
	event := deployment.Query[string](r.Deployment, r.lateEventSQL(1)+` RETURNING pg_current_wal_insert_lsn()::text`)
	r.relay = r.Relay().Streaming(t)
	r.Await(`SELECT done = 1 FROM outbox_relay WHERE outbox = 'late.outbox'::regclass`)

	first := deployment.Query[string](r.Deployment, `SELECT ('0/0'::pg_lsn + (state ->> 'first_lsn')::numeric)::text FROM outbox_relay
		WHERE outbox = 'late.outbox'::regclass`)
	if !deployment.Query[bool](r.Deployment, `SELECT '`+first+`'::pg_lsn < '`+event+`'`) {
		t.Errorf("the table dates from %s, after its event at %s", first, event)
	}
}

// A relay can confirm up to the very record from which its slot then restarts. That slot has not moved, so no recovery is due.
func TestSetupTrustsASlotThatRestartsAtItsLimit(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, numberedTable, "TABLE public.outbox")
	r.awaitCheckpoint()
	r.relay.Stop(t)
	r.Exec(`UPDATE outbox_relay SET filter_until = NULL, slot_seen = (SELECT restart_lsn FROM pg_replication_slots)`)
	r.SetUp()

	if !deployment.Query[bool](r.Deployment, `SELECT fresh FROM outbox_relay WHERE outbox = 'late.outbox'::regclass`) {
		t.Error("the setup has left the new table to a slot recovery")
	}
}
