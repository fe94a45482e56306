package upgrade_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// awaitCheckpoint waits until the recovery checkpoint covers every row.
func (d *deployment) awaitCheckpoint(t *testing.T) {
	t.Helper()
	d.awaitTrue(t, `EXISTS (SELECT FROM outbox_relay WHERE mode = 'replication' AND checkpoint_at IS NOT NULL AND NOT fresh
		AND done >= (SELECT coalesce(max(position), 0) FROM outbox))`)
}

// dropSlot drops the slot, even while a relay reads it.
func (d *deployment) dropSlot(t *testing.T) {
	t.Helper()
	d.awaitTrue(t, `(SELECT CASE WHEN active THEN pg_terminate_backend(active_pid) IS NULL ELSE pg_drop_replication_slot(slot_name) IS NOT NULL END
		FROM pg_replication_slots WHERE slot_name = '`+d.slot+`')`)
}

// checkpointWith leaves a checkpoint of a version, and rows after it.
func (d *deployment) checkpointWith(t *testing.T, version programs) {
	t.Helper()
	d.setUpRecovery(t, version)
	relay := d.relay(t, version, "-slot.recover").Streaming(t)
	d.awaitCheckpoint(t)
	d.writeEvents(t)
	d.awaitCheckpoint(t)
	d.stop(t, relay)
	d.writeEvents(t)
}

func TestUpgradeRecoversFromTheOldCheckpoint(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, release.Third, testUpgradeRecoversFromTheOldCheckpoint)
}

func testUpgradeRecoversFromTheOldCheckpoint(t *testing.T, version release.Version) {
	d := newDeployment(t)
	d.checkpointWith(t, released(t, version))
	d.dropSlot(t)
	d.relay(t, current(t), "-slot.recover", "-slot.create=false").Await(t, 0, "slot recovery complete")
	d.writeEvents(t)
	d.requireDeliveredOnce(t)
}

func TestUpgradeWithRecoveryKeepsPruning(t *testing.T) {
	t.Parallel()
	// The rollback test covers the upgrade from the newest release.
	forEachReleaseBetween(t, release.Third, release.Fourth, testUpgradeWithRecoveryKeepsPruning)
}

func testUpgradeWithRecoveryKeepsPruning(t *testing.T, version release.Version) {
	d, old, next := newDeployment(t), released(t, version), current(t)
	d.keepLedger(t)
	d.createPrunerState(t)
	d.setUpRecovery(t, old)
	relay := d.relay(t, old, "-slot.recover").Streaming(t)
	d.awaitCheckpoint(t)
	for range 2 {
		d.pruner(t, old, "-once", "-retention=1h").MustEnd(t, 0)
		d.writeEvents(t)
	}
	d.stop(t, relay)
	d.writeEvents(t)

	d.relay(t, next, "-slot.recover", "-check").MustEnd(t, 0)
	d.relay(t, next, "-slot.recover").Streaming(t).AwaitReady(t)
	d.writeEvents(t)
	d.requirePrunedToAnchor(t, next)
	d.requireDelivered(t)
}

// requirePrunedToAnchor waits until only the row that identifies the checkpoint can be left.
func (d *deployment) requirePrunedToAnchor(t *testing.T, version programs) {
	t.Helper()
	pruner := d.pruner(t, version, "-interval=1s")
	d.awaitTrue(t, `(SELECT count(*) FROM outbox) <= 1`)
	pruner.Stop(t)
}

// The old relay halts on a sequence that was set back. The new one stays halted until its advice is followed.
func TestUpgradeKeepsHaltMarker(t *testing.T) {
	t.Parallel()
	// Release 5 stores a halt as release 4 does.
	forEachReleaseBetween(t, release.Third, release.Fourth, testUpgradeKeepsHaltMarker)
}

func testUpgradeKeepsHaltMarker(t *testing.T, version release.Version) {
	d, old, next := newDeployment(t), released(t, version), current(t)
	d.setUpPolling(t, old)
	relay := d.relay(t, old, "-mode=polling").Streaming(t)
	d.writeEvents(t)
	d.awaitTrue(t, `(SELECT done FROM outbox_relay) = (SELECT max(position) FROM outbox)`)
	d.Exec(t, `SELECT setval('outbox_position_seq', 5)`)
	d.awaitTrue(t, `(SELECT lease_until FROM outbox_relay) = 'infinity'`)
	relay.Kill(t)
	d.Exec(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), 'order', 'reused', 'Placed', '{"version": 1}');
		SELECT setval('outbox_position_seq', 1000)`)

	d.relay(t, next, "-mode=polling").MustEnd(t, exitConfiguration)
	d.followAdvice(t, exitConfiguration, "sequence", "-mode=polling")
	d.relay(t, next, "-mode=polling").Streaming(t)
	d.requireDelivered(t)
}
