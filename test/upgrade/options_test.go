package upgrade_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/slotrow"
)

func TestSlotDropOnStop(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	for range 2 {
		leader := d.relay(t, next, "-slot.drop.on.stop").Streaming(t)
		standby := d.relay(t, next, "-slot.drop.on.stop").Listening(t)
		awaitResponse(t, standby, "/status", "waiting_for_slot")
		standby.Stop(t)
		d.writeEvents(t)
		d.requireDeliveredOnce(t)
		leader.Stop(t)
		d.requireSlots(t)
	}
}

func TestUnlistedTableModes(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.Exec(t, `CREATE TABLE other (LIKE outbox); CREATE PUBLICATION outbox_relay FOR TABLE outbox, other`)
	d.Exec(t, slotrow.SQL(d.slot))
	relay := d.relay(t, next, "-slot.create", "-table.unnamed.handling.mode=fail").Streaming(t)
	d.Exec(t, `INSERT INTO other VALUES (gen_random_uuid(), 'order', 'k', 'Placed', '{}')`)
	relay.MustEnd(t, exitConfiguration, "public.other")
	d.relay(t, next, "-table.unnamed.handling.mode=auto").MustEnd(t, exitConfiguration, "public.other")

	d.writeEvents(t)
	relay = d.relay(t, next, "-table.unnamed.handling.mode=warn").Streaming(t)
	d.requireDeliveredOnce(t)
	relay.AwaitReady(t)
}
