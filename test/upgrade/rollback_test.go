package upgrade_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// runAndPrune runs one version's relay and pruner while the application writes, and stops them with rows left to send.
func (d *deployment) runAndPrune(t *testing.T, version programs, args ...string) {
	t.Helper()
	relay := d.relay(t, version, args...).Streaming(t)
	relay.AwaitReady(t)
	pruner := d.pruner(t, version, "-interval=1s")
	d.awaitTrue(t, `EXISTS (SELECT FROM outbox_pruner)`)
	d.Exec(t, `CREATE TABLE gone_before AS SELECT id FROM ledger EXCEPT SELECT id FROM outbox`)
	writers := d.startWriters(t)
	d.awaitTrue(t, `EXISTS (SELECT id FROM ledger EXCEPT SELECT id FROM outbox EXCEPT SELECT id FROM gone_before)`)
	d.Exec(t, `DROP TABLE gone_before`)
	pruner.Stop(t)
	d.stop(t, relay)
	writers.awaitMore(t)
	writers.stop()
}

// The steps are those of "Rolling back" in docs/upgrading.md.
func TestRollbackToThePreviousReleaseAndUpgradeAgain(t *testing.T) {
	t.Parallel()
	for option, setUp := range map[string]func(*deployment, *testing.T, programs){
		"-mode=replication": (*deployment).setUpStreaming,
		"-mode=polling":     (*deployment).setUpPolling,
		"-slot.recover":     (*deployment).setUpRecovery,
	} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			d, previous, next := newDeployment(t), released(t, release.Previous), current(t)
			d.keepLedger(t)
			d.createPrunerState(t)
			setUp(d, t, next)
			for _, version := range []programs{next, previous, next} {
				d.runAndPrune(t, version, option)
			}
			d.relay(t, next, option).Streaming(t)
			if option == "-slot.recover" { // the first start after an upgrade may recover once
				d.requireDelivered(t)
			} else {
				d.requireDeliveredOnce(t)
			}
		})
	}
}
