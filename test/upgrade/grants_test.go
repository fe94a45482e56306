package upgrade_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// The relay and the pruner have only the privileges that the release asked for, and nobody runs DDL.
func TestUpgradeOfPollingNeedsNoNewPrivilege(t *testing.T) {
	t.Parallel()
	d, old, next := newDeployment(t), released(t, release.Second), current(t)
	relayRole, prunerRole := d.slot, d.slot+"_pruner"
	d.Exec(t, `CREATE ROLE `+relayRole+` LOGIN; CREATE ROLE `+prunerRole+` LOGIN`)
	if err := procs.SetUpPolling(t.Context(), old.relay, d.DSN, d.slot, "-database.user", relayRole); err != nil {
		t.Fatal(err)
	}
	d.createPrunerState(t)
	d.Exec(t, strings.ReplaceAll(`GRANT SELECT, DELETE ON outbox TO $role; GRANT SELECT, INSERT, UPDATE ON outbox_pruner TO $role;
		GRANT SELECT ON outbox_relay, outbox_position_seq TO $role`, "$role", prunerRole))
	asRelay, asPruner := []string{"-mode=polling", "-database.user=" + relayRole}, "-database.user="+prunerRole

	relay := d.relay(t, old, asRelay...).Streaming(t)
	for range 2 {
		d.pruner(t, old, asPruner, "-once", "-retention=1h").MustEnd(t, 0)
		d.writeEvents(t)
	}
	relay.Stop(t)
	d.writeEvents(t)

	check := d.relay(t, next, append(asRelay, "-check")...)
	check.MustEnd(t, 0)
	if !strings.Contains(check.Stdout(), "ADD COLUMN IF NOT EXISTS skipped") {
		t.Errorf("-check does not print the migration:\n%s", check.Stdout())
	}
	d.relay(t, next, asRelay...).Streaming(t).AwaitReady(t)
	d.writeEvents(t)
	d.requireDeliveredOnce(t)
	d.requirePruned(t, next, asPruner)
}
