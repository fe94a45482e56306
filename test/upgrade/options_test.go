package upgrade_test

import (
	"regexp"
	"testing"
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

func TestSkipLSNWithoutEventNumber(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	// stopAt commits unroutable events in one transaction and returns its LSN from the relay's error.
	stopAt := func(events int) string {
		relay := d.relay(t, next).Streaming(t)
		d.Exec(t, `INSERT INTO outbox SELECT gen_random_uuid(), 'invalid topic', 'k', 'Placed', '{}' FROM generate_series(1, $1::int)`, events)
		relay.MustEnd(t, exitIntervention)
		d.Exec(t, `DELETE FROM outbox WHERE aggregatetype = 'invalid topic'`)
		match := regexp.MustCompile(`(\w+/\w+)#1`).FindStringSubmatch(relay.Stderr())
		if match == nil {
			t.Fatal("the error names no LSN")
		}
		return match[1]
	}
	relay := d.relay(t, next, "-skip.lsn", stopAt(1)).Streaming(t)
	d.writeEvents(t)
	d.requireDeliveredOnce(t)
	d.stop(t, relay)

	lsn := stopAt(2)
	d.relay(t, next, "-skip.lsn", lsn).MustEnd(t, exitConfiguration, "several events")
	d.relay(t, next).MustEnd(t, exitIntervention, lsn+"#1")
}

func TestUnlistedTableModes(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.Exec(t, `CREATE TABLE other (LIKE outbox); CREATE PUBLICATION outbox_relay FOR TABLE outbox, other`)
	relay := d.relay(t, next, "-slot.create", "-table.unnamed.handling.mode=fail").Streaming(t)
	d.Exec(t, `INSERT INTO other VALUES (gen_random_uuid(), 'order', 'k', 'Placed', '{}')`)
	relay.MustEnd(t, exitConfiguration, "public.other")
	d.relay(t, next, "-table.unnamed.handling.mode=auto").MustEnd(t, exitConfiguration, "public.other")

	d.writeEvents(t)
	relay = d.relay(t, next, "-table.unnamed.handling.mode=warn").Streaming(t)
	d.requireDeliveredOnce(t)
	relay.AwaitReady(t)
}
