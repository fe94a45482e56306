package upgrade_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// upgradeUnderLoad follows the steps of docs/upgrading.md while the application writes.
func upgradeUnderLoad(t *testing.T, d *deployment, old programs, args ...string) {
	t.Helper()
	next := current(t)
	relay := d.relay(t, old, args...).Streaming(t)
	writers := d.startWriters(t)
	if !slices.Contains(args, "-mode=polling") {
		d.takeSetupStep(t, args...)
	}
	d.relay(t, next, append(args, "-check")...).MustEnd(t, 0)
	d.stop(t, relay)
	writers.awaitMore(t)
	d.relay(t, next, args...).Streaming(t).AwaitReady(t)
	writers.awaitMore(t)
	writers.stop()
	d.requireDeliveredOnce(t)
}

func TestUpgradeKeepsSlot(t *testing.T) {
	t.Parallel()
	forEachReleaseBetween(t, release.First, release.Fourth, func(t *testing.T, version release.Version) {
		upgradeUnderLoad(t, newDeployment(t), released(t, version))
	})
}

// Release 12 ran without a setup. It also has to run on what the changelog's step creates.
func TestDeploymentWithoutSetupIsUpgradedAndRestored(t *testing.T) {
	t.Parallel()
	d, old, next := newDeployment(t), released(t, release.Twelfth), current(t)
	relay := d.relay(t, old).Streaming(t)
	writers := d.startWriters(t)
	d.takeSetupStep(t)
	d.relay(t, next, "-check").MustEnd(t, 0)
	for _, version := range []programs{next, old, next} {
		d.stop(t, relay)
		writers.awaitMore(t)
		relay = d.relay(t, version).Streaming(t)
		relay.AwaitReady(t)
		writers.awaitMore(t)
	}
	writers.stop()
	d.requireDeliveredOnce(t)
}

func TestUpgradeKeepsPollingProgress(t *testing.T) {
	t.Parallel()
	// The rollback test covers the upgrade from the newest release.
	forEachReleaseBetween(t, release.Second, release.Fourth, func(t *testing.T, version release.Version) {
		d, old := newDeployment(t), released(t, version)
		d.setUpPolling(t, old)
		relay := d.relay(t, old, "-mode=polling").Streaming(t)
		d.writeEvents(t)
		d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE NOT fresh)`) // its first start is over
		d.stop(t, relay)
		upgradeUnderLoad(t, d, old, "-mode=polling")
	})
}

// The old relay checkpoints a gap for an open transaction, which commits after the upgrade.
func TestUpgradeKeepsPollingGaps(t *testing.T) {
	t.Parallel()
	// Release 5 stores gaps as release 4 does.
	forEachReleaseBetween(t, release.Second, release.Fourth, testUpgradeKeepsPollingGaps)
}

func testUpgradeKeepsPollingGaps(t *testing.T, version release.Version) {
	d, old := newDeployment(t), released(t, version)
	d.setUpPolling(t, old)
	relay := d.relay(t, old, "-mode=polling").Streaming(t)
	d.writeEvents(t)
	slow := d.Connect(t)
	if _, err := slow.Exec(t.Context(), `BEGIN; INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), 'order', 'slow', 'Placed', '{"version": 1}')`); err != nil {
		t.Fatal(err)
	}
	d.writeEvents(t)
	d.requireDelivered(t)
	relay.Stop(t)

	d.relay(t, current(t), "-mode=polling").Streaming(t)
	d.writeEvents(t)
	d.requireDelivered(t)
	if _, err := slow.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	d.requireDeliveredOnce(t)
}

func TestUpgradeFinishesInterruptedSnapshot(t *testing.T) {
	t.Parallel()
	// Release 5 marks a snapshot as release 4 does.
	forEachReleaseBetween(t, release.First, release.Fourth, func(t *testing.T, version release.Version) {
		d, old, next := newDeployment(t), released(t, version), current(t)
		writers := d.startWriters(t)
		d.brokerDown.Store(true)
		relay := d.relay(t, old, "-snapshot.mode=initial")
		relay.Await(t, 0, "snapshot begins")
		relay.Kill(t)
		d.requireSlots(t, d.slot, d.slot+"_snapshot")
		writers.awaitMore(t)

		d.brokerDown.Store(false)
		d.takeSetupStep(t, "-snapshot.mode=initial", versionOrder)
		d.relay(t, next, "-snapshot.mode=initial", "-snapshot.order.by=(payload->>'version')::bigint").Streaming(t)
		writers.awaitMore(t)
		writers.stop()
		d.requireDelivered(t)
		d.requireSlots(t, d.slot)
	})
}
