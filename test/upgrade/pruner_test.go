package upgrade_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// Rows committed after the old pruner's last pass can only be deleted if the new pruner accepts the stored proof.
func TestUpgradeKeepsPrunerProof(t *testing.T) {
	t.Parallel()
	// Release 5 stores the pruner's state as release 4 does.
	forEachReleaseBetween(t, release.First, release.Fourth, func(t *testing.T, version release.Version) {
		d, old, next := newDeployment(t), released(t, version), current(t)
		d.createPrunerState(t)
		relay := d.relay(t, old).Streaming(t)
		for range 2 {
			d.pruner(t, old, "-once", "-retention=1h").MustEnd(t, 0)
			d.writeEvents(t)
		}
		d.takeSetupStep(t, "-slot.recover=false") // with slot recovery, the pruner would keep the newest row
		d.stop(t, relay)
		d.writeEvents(t)
		d.relay(t, next).Streaming(t)
		d.requireDeliveredOnce(t)
		d.requirePruned(t, next)
	})
}

func (d *deployment) requirePruned(t *testing.T, version programs, args ...string) {
	t.Helper()
	pruner := d.pruner(t, version, append(args, "-interval=1s")...)
	d.awaitTrue(t, `NOT EXISTS (SELECT FROM outbox)`)
	pruner.Stop(t)
}

func (d *deployment) pruner(t *testing.T, version programs, args ...string) *proctest.Relay {
	t.Helper()
	common := []string{"-database.url", d.DSN, "-slot.name", d.slot, "-retention=0s"}
	return proctest.Launch(t, procs.Config{Path: version.pruner, Args: append(common, args...)})
}

// createPrunerState creates the state table as the releases' -print-sql did.
func (d *deployment) createPrunerState(t *testing.T) {
	t.Helper()
	d.Exec(t, `CREATE TABLE outbox_pruner (name text PRIMARY KEY, state jsonb NOT NULL, updated_at timestamptz NOT NULL DEFAULT now())`)
}
