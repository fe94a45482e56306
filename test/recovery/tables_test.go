package recovery_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// createOutbox creates a table whose rows enter the ledger, and inserts an event before any setup.
func (r *rig) createOutbox(table, moreColumns string) {
	r.t.Helper()
	r.Exec(`CREATE TABLE ` + table + ` (` + deployment.Columns + moreColumns + `, PRIMARY KEY (id));
		CREATE TRIGGER ledger AFTER INSERT ON ` + table + ` FOR EACH ROW EXECUTE FUNCTION audit.append()`)
	r.insertInto(table)
}

func (r *rig) insertInto(table string) {
	r.t.Helper()
	r.Exec(strings.Replace(r.InsertSQL(), "public.outbox", table, 1))
}

func TestTenantJoinsAndLeavesWhileStreaming(t *testing.T) {
	t.Parallel()
	tables := []string{"-table.include.list", "public.outbox,tenant_[a-z].outbox"}
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.relay = r.Relay(tables...).Listening(t)
	r.awaitCheckpoint()
	r.StartWriting()

	r.Exec(`CREATE SCHEMA tenant_a`)
	r.createOutbox("tenant_a.outbox", `, position bigint GENERATED ALWAYS AS IDENTITY`)
	r.SetUp(tables[0], "'"+tables[1]+"'")
	r.insertInto("tenant_a.outbox")
	r.AwaitDelivery()
	r.Await(`SELECT mode = 'replication' AND done = 2 FROM outbox_relay WHERE outbox = 'tenant_a.outbox'::regclass`)
	r.survive("slot_missing", func() {
		r.Outage(func() {
			r.insertInto("tenant_a.outbox")
			r.DropSlot()
		})
	})

	r.Exec(`DROP SCHEMA tenant_a CASCADE`)
	r.survive("slot_missing", r.dropSlotInOutage)
	r.awaitPruned()
	r.requireNewestLast()
}

// The rows were written while the table was not published, so the slot does not have them.
func TestRowsOfRecreatedOutboxAreSent(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.StopWriting()
	r.awaitCheckpoint()
	r.Exec(`DROP TABLE outbox`)
	r.createOutbox("public.outbox", "")
	r.SetUp("-slot.recover")
	r.StartWriting()
	r.AwaitDelivery()
	r.awaitCheckpoint()
	r.relay.AwaitReady(t)
	r.requireNewestLast()
}
