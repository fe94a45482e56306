package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// withoutPosition returns a rig whose outbox has no position column. It starts nothing.
func withoutPosition(t *testing.T) *rig {
	t.Helper()
	return &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}), t: t}
}

func TestReplacedSlotIsNoticedWithoutPositionColumn(t *testing.T) {
	t.Parallel()
	const reason = "another program recreated, advanced or read the slot"
	r := withoutPosition(t)
	r.SetUp("-slot.create")
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.StartWriting()
	r.AwaitDelivery()
	r.relay.Kill(t) // a crash is no reason to distrust the slot
	r.relay = r.Relay().Streaming(t)

	for _, replace := range []string{
		`SELECT pg_drop_replication_slot('outbox_relay'); SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`,
		advanceSlotSQL,
	} {
		r.AwaitDelivery()
		r.stopRelay()
		r.AwaitWrites()
		r.Exec(replace)
		r.relay = r.Relay()
		r.requireRefusal(reason)

		r.relay = r.Relay(r.printedOptionsOfExit()...).Streaming(t)
		r.AwaitDelivery()
		r.stopRelay()
		r.relay = r.Relay().Streaming(t)
	}
	r.requireComplete() // a snapshot of this table has no order
}

func TestRestartAfterReadOnlyPeriodKeepsTheSlot(t *testing.T) {
	t.Parallel()
	r := withoutPosition(t)
	r.SetUp("-slot.create")
	r.relay = r.Relay("-slot.create").Streaming(t)
	r.Exec(`ALTER ROLE outbox_relay SET default_transaction_read_only = on`)
	r.reconnect()
	r.StartWriting()
	r.requireConfirming()
	r.Exec(`ALTER ROLE outbox_relay RESET ALL`)
	r.stopRelay()
	r.relay = r.Relay().Streaming(t)
	r.must(r.Judge().ExactlyOnce())
}

// A slot manager drops the slots that it does not know.
func TestSnapshotIsRepeatedAfterItsMarkerWasDropped(t *testing.T) {
	t.Parallel()
	for record, prepare := range map[string]func(*rig){
		"progress row": func(r *rig) { r.SetUp("-slot.create") },
		"publication comment": func(r *rig) {
			r.MustShell(`echo progress.table=none >> outbox-relay.conf`)
			r.Exec(`ALTER PUBLICATION outbox_relay OWNER TO outbox_relay`)
		},
	} {
		t.Run(record, func(t *testing.T) {
			t.Parallel()
			r := withoutPosition(t)
			prepare(r)
			r.Exec(`GRANT SELECT ON outbox TO outbox_relay; ` + r.InsertSQL() + `; ` + r.InsertSQL())
			gate := r.Connect()
			_, err := gate.Exec(r.Context(), `SELECT pg_advisory_lock(7)`)
			r.must(err)
			r.relay = r.Relay("-slot.create", "-snapshot.mode", "initial", "-snapshot.where", "pg_advisory_xact_lock_shared(7) IS NOT NULL")
			r.Await(`SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 7 AND NOT granted)`)
			r.relay.Kill(t)
			r.must(gate.Close(r.Context()))
			r.awaitIdleSlot()
			r.Exec(`SELECT pg_drop_replication_slot('outbox_relay_snapshot')`)

			r.relay = r.Relay("-snapshot.mode", "initial").Streaming(t)
			r.must(r.Judge().ExactlyOnce())
		})
	}
}
