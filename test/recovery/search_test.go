package recovery_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// Before a recovery gives up a readable slot, the relay searches it for events whose rows were deleted.

const (
	searchMessage = "searching the replication slot"
	// rewritePublicationSQL makes the next start recover, although the slot has every event.
	rewritePublicationSQL = `ALTER PUBLICATION outbox_relay SET (publish = 'insert')`
	// holdSearchSQL makes the search wait for advisory lock 7.
	holdSearchSQL = `ALTER FUNCTION pg_logical_slot_get_binary_changes RENAME TO original_changes;
		CREATE FUNCTION pg_catalog.pg_logical_slot_get_binary_changes(name, pg_lsn, int, VARIADIC text[] DEFAULT '{}') RETURNS TABLE (data bytea)
			LANGUAGE sql AS 'SELECT pg_advisory_xact_lock_shared(7); SELECT data FROM original_changes($1, $2, $3, VARIADIC $4)'`
)

func TestLargeRowOfAnotherTableDoesNotBlockRecovery(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true})
	r.Exec(`CREATE TABLE files (body bytea); ALTER PUBLICATION outbox_relay ADD TABLE files`)
	r.Exec(`INSERT INTO files VALUES (convert_to(repeat('x', 35000000), 'UTF8'))`)
	r.writeRow("waiting", 1)
	r.Exec(rewritePublicationSQL)
	r.restart()
	r.awaitLog(0, startedMessage)
	r.requireNewestLast()
	if log := r.relay.Stderr(); strings.Contains(log, uncheckedMessage) {
		t.Errorf("every outbox row could be checked:\n%s", log)
	}
}

func TestOversizedOutboxRowOnlyWarnsAndHidesNoDeletedRow(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true, Options: []string{"max.row.size=2M"}})
	r.Exec(`ALTER TABLE outbox ADD attachment text; ALTER TABLE outbox ALTER attachment SET DEFAULT repeat('x', 3000000)`) // no record uses it
	r.writeRow("large", 1)
	r.Exec(`ALTER TABLE outbox ALTER attachment DROP DEFAULT`)
	r.Exec(rewritePublicationSQL)
	r.Relay("-check").MustEnd(t, 0, uncheckedMessage, "1 outbox rows are larger than -max.row.size")

	r.writeDeletedRow("deleted", 1)
	r.requireStopBeforeRecovery(deletedMessage)
}

func TestCanceledSearchIsReportedAndRepeated(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true})
	r.writeDeletedRow("deleted", 1)
	r.writeRow("waiting", 1)
	r.Exec(rewritePublicationSQL + ";" + holdSearchSQL)
	gate := r.Connect()
	_, err := gate.Exec(r.Context(), `SELECT pg_advisory_lock(7)`)
	r.must(err)
	before := deployment.Query[string](r.Deployment, slotPositionSQL)

	r.relay = r.Relay().Listening(t)
	first := r.awaitLog(0, searchMessage)
	const waiting = `FROM pg_locks WHERE locktype = 'advisory' AND objid = 7 AND NOT granted`
	r.Await(`SELECT EXISTS (SELECT ` + waiting + `)`)
	if status := r.relay.Get(t, "/status"); !strings.Contains(status, "Searching the slot for deleted rows.") {
		t.Errorf("the status page does not mention the search:\n%s", status)
	}
	r.Exec(`SELECT pg_cancel_backend(pid) ` + waiting)
	r.awaitLog(first.N, "if a job or a pooler ends long queries")
	r.awaitLog(first.N+1, searchMessage)
	r.must(gate.Close(r.Context()))

	r.relay.MustEnd(t, exitOperator, deletedMessage)
	if after := deployment.Query[string](r.Deployment, slotPositionSQL); after != before {
		t.Errorf("the slot was moved from %s to %s", before, after)
	}
}

// PostgreSQL saves a slot's position only now and then, so after a crash the slot holds delivered events again.
// How many depends on timing, so this test sets the slot back itself.
func TestPrunedRowsInARewoundSlotAreNotUnsent(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true})
	r.Exec(`SELECT pg_copy_logical_replication_slot('outbox_relay', 'saved')`)
	r.restart()
	pruner := r.Pruner("-interval=1s", "-retention=0s")
	for version := range 5 {
		r.writeRow("pruned", version)
	}
	r.Await(`SELECT count(*) = 1 FROM outbox`)
	r.writeRow("pruned", 5)
	r.Await(`SELECT count(*) = 1 FROM outbox`)
	r.Await(`SELECT bool_or(skipped @> (SELECT max(position) - 2 FROM outbox)) FROM outbox_relay`) // the checkpoint has noticed the pruning
	_, err := pruner.Stop(r.Context())
	r.must(err)
	r.stopRelay()
	r.DropSlot()
	r.Exec(`SELECT pg_copy_logical_replication_slot('saved', 'outbox_relay')`)

	const ownerSQL = `SELECT owner FROM outbox_relay WHERE name = 'outbox_relay'`
	owner := deployment.Query[string](r.Deployment, ownerSQL)
	r.SetKafkaDown(true)
	r.relay = r.Relay()
	r.Await(`SELECT (`+ownerSQL+`) <> $1`, owner)
	r.relay.Kill(t)
	r.SetKafkaDown(false)
	r.Await(`SELECT NOT active FROM pg_replication_slots`)

	r.Exec(rewritePublicationSQL)
	r.writeRow("pruned", 6)
	r.restart()
	r.awaitLog(0, "slot recovery complete")
	r.requireNewestLast()
}
