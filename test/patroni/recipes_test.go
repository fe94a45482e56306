package patroni_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
)

// Unless the slot is released first, Patroni drops the renamed slot, which has the only copy of the waiting events.
func TestRenamingWithAPermanentSlot(t *testing.T) {
	const renamed = "shop_relay" // as in the recipe
	r := newRig(t, setup{deletes: true, ownRole: true, slot: permanentSlot, options: []string{"-mode", "replication", "-slot.recover=false"}})
	r.install(t)
	r.awaitStandbyReady(t)
	r.stopAndAwaitFreeSlot(t)
	r.write(t, 100)

	r.releasePermanentSlot(t)
	r.follow(t, renameRelay)
	r.letPatroniReact(t)
	r.options = slices.Concat(r.options, []string{"-slot.name", renamed, "-publication.name", slot})
	r.setUp(t)
	r.relay = r.launch(t).Listening(t)
	r.resume(t, true)

	r.cluster.Edit(t, patroni.Slots{Permanent: map[string]patroni.Slot{renamed: logicalSlot}})
	r.requireOnlySlot(t, renamed)
}

// Unless the slot is released first, Patroni creates it again, and nothing is left to report it.
func TestRemovalWithAPermanentSlot(t *testing.T) {
	s := recoveryPermanentSlot
	s.ownRole = true
	r := newRig(t, s)
	r.install(t)
	r.awaitStandbyReady(t)

	r.releasePermanentSlot(t)
	r.follow(t, drainSlot)
	r.follow(t, auditOutbox)
	r.stopAndAwaitFreeSlot(t)
	r.cluster.Primary(t).AwaitTrue(t, "the relay's sessions have ended", "SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE usename = 'outbox_relay')")
	r.follow(t, removeState)
	r.follow(t, removeRole)

	r.letPatroniReact(t)
	requireSlots(t, r.cluster.Primary(t))
	requireSlots(t, r.cluster.Standby(t))
}

func (r *rig) stopAndAwaitFreeSlot(t *testing.T) {
	t.Helper()
	r.relay.Stop(t)
	r.cluster.Primary(t).AwaitTrue(t, "the slot is free", slotWhere("NOT active"))
}
