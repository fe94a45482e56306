package patroni_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
)

// A rolling update switches over and back. With the steps of docs/postgresql.md, no node keeps a slot that nobody reads, and the
// events that were delivered in between do not arrive again.
func TestSwitchoverAndBack(t *testing.T) {
	t.Parallel()
	for _, s := range []setup{recovery, recoveryIgnoredSlot, recoveryPermanentSlot, onlyFailoverSlot} {
		t.Run(s.name, func(t *testing.T) {
			r := newRig(t, s)
			r.install(t)
			r.switchAsDocumented(t)

			r.write(t, 500)
			r.judge(t)
			if r.position {
				r.mustPrune(t)
			} else {
				r.prune(t)
			}
			r.requireOnlySlot(t, slot) // a copy that lags would cause ordinary duplicates
			delivered := r.arrivals()

			r.switchAsDocumented(t)
			now, replayed := r.arrivals(), 0
			for id, times := range delivered {
				replayed += now[id] - times
			}
			if replayed > 0 {
				t.Errorf("%d records repeat the %d events from before the switch back", replayed, len(delivered))
			}
		})
	}
}

// switchAsDocumented switches over under load, and then checks the delivery and both nodes' slots.
func (r *rig) switchAsDocumented(t *testing.T) {
	t.Helper()
	r.awaitStandbyReady(t)
	r.underLoad(t, func() { r.cluster.Switchover(t) })
	if r.slot == ignoredSlot || r.slot == failoverSlot { // Patroni takes care of the others
		r.dropSlotOnStandby(t)
	}
	r.resume(t, true)
	r.requireOnlySlot(t, slot)
}

// arrivals counts the records of each event id.
func (r *rig) arrivals() map[string]int {
	times := map[string]int{}
	for _, record := range r.consumer.Records() {
		times[record.ID]++
	}
	return times
}

// requireOnlySlot demands that the relay reads the primary's only logical slot. The standby may have only a copy that follows it.
func (r *rig) requireOnlySlot(t *testing.T, name string) {
	t.Helper()
	primary, standby := r.cluster.Primary(t), r.cluster.Standby(t)
	var end string
	must(t, primary.Query(t.Context(), "SELECT pg_current_wal_lsn()::text", &end))
	caughtUp := fmt.Sprintf("SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '%s' AND confirmed_flush_lsn >= '%s')", name, end)
	primary.AwaitTrue(t, "the relay reads the slot", caughtUp)
	var copies []string
	if r.copiesSlot() {
		copies = []string{name}
		patroni.Await(t, "the standby's copy follows the slot", func(ctx context.Context) error {
			primary.Exec(t, "SELECT pg_log_standby_snapshot()") // a copy advances only with the slot's restart_lsn
			var follows bool
			if err := standby.Query(ctx, caughtUp, &follows); err != nil || follows {
				return err
			}
			return fmt.Errorf("it has not reached %s", end)
		})
	}
	r.letPatroniReact(t)
	requireSlots(t, primary, name)
	requireSlots(t, standby, copies...)
}

// letPatroniReact waits for one cycle in which Patroni notices a change of the slots, and one in which it drops or creates them.
func (r *rig) letPatroniReact(t *testing.T) {
	t.Helper()
	r.cluster.AwaitCycle(t)
	r.cluster.AwaitCycle(t)
}

// requireSlots demands that a node has exactly these logical slots.
func requireSlots(t *testing.T, node *patroni.Node, want ...string) {
	t.Helper()
	var got []string
	must(t, node.Query(t.Context(), "SELECT ARRAY(SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'logical' ORDER BY 1)", &got))
	if !slices.Equal(got, want) {
		t.Errorf("%s has the logical slots %q, want %q", node.Name, got, want)
	}
}
