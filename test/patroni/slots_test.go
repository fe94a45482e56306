package patroni_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
)

// After it has replaced the primary's slot, Patroni advances the standby's old copy over the
// gap. A long transaction keeps that copy's restart_lsn low, so that it looks intact.
func TestStandbyCopyAdvancedOverAGap(t *testing.T) {
	t.Parallel()
	for _, s := range []setup{recoveryPermanentSlot, onlyPermanentSlot} {
		t.Run(s.name, func(t *testing.T) {
			r := newRig(t, s)
			r.install(t)
			r.advanceCopyOverAGap(t)
			r.switchover(t)

			r.prune(t)
			r.relay = r.launch(t).Listening(t)
			r.prune(t)
			r.resume(t, r.position)
			if r.position {
				r.mustPrune(t)
			}
		})
	}
}

// advanceCopyOverAGap leaves the relay stopped.
func (r *rig) advanceCopyOverAGap(t *testing.T) {
	t.Helper()
	r.awaitStandbyReady(t)
	primary, standby := r.cluster.Primary(t), r.cluster.Standby(t)

	long, err := pgx.Connect(t.Context(), primary.DSN())
	must(t, err)
	_, err = long.Exec(t.Context(), "BEGIN; CREATE TABLE orders AS SELECT generate_series(1, 400000)")
	must(t, err)
	r.underLoad(t, func() { primary.Exec(t, "SELECT pg_log_standby_snapshot()") })
	r.judge(t)
	r.relay.Stop(t)
	primary.Exec(t, "SELECT pg_log_standby_snapshot()")
	must(t, long.Close(t.Context()))

	r.write(t, 100)
	r.dropSlot(t)
	var replaced string
	must(t, primary.Query(t.Context(), "SELECT confirmed_flush_lsn::text FROM pg_replication_slots WHERE slot_name = '"+slot+"'", &replaced))
	standby.AwaitTrue(t, "Patroni has advanced the copy", slotWhere("confirmed_flush_lsn >= '"+replaced+"'"))
}

// Patroni drops every unknown inactive slot when it reloads its list of slots, here because
// another one is added.
func TestInterruptedSnapshotIsRepeated(t *testing.T) {
	r := newRig(t, setup{options: []string{"-snapshot.mode", "initial", "-snapshot.order.by", "(payload->>'version')::bigint"}})
	r.cluster.Edit(t, patroni.Slots{Ignored: []patroni.Slot{{Name: slot}}})
	primary := r.cluster.Primary(t)
	must(t, load.CreateTable(t.Context(), primary.DSN()))
	primary.Exec(t, ledgerSQL)
	r.write(t, 200)
	r.setUp(t)

	var brokerAvailable atomic.Bool
	r.broker.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		r.broker.KeepControl()
		if brokerAvailable.Load() {
			return nil, nil, false
		}
		return nil, errors.New("unavailable"), true
	})
	r.relay = r.launch(t)
	r.relay.Await(t, 0, "snapshot begins")
	r.cluster.Edit(t, patroni.Slots{Permanent: map[string]patroni.Slot{"backup": {Type: "physical"}}})
	primary.AwaitTrue(t, "only the relay's own logical slot is left",
		"SELECT bool_or(slot_name = 'backup') AND count(*) FILTER (WHERE slot_type = 'logical') = 1 FROM pg_replication_slots")
	r.relay.Kill(t)

	brokerAvailable.Store(true)
	r.start(t)
	r.resume(t, true)
}
