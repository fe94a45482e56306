package upgrade_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// Aurora rejects these functions unless logical replication is enabled.
func TestPollingProgramsNeedNoWALFunction(t *testing.T) {
	t.Parallel()
	d, next := newDeployment(t), current(t)
	d.keepLedger(t)
	relayRole, prunerRole := d.slot, d.slot+"_pruner"
	d.Exec(t, `CREATE ROLE `+relayRole+` LOGIN; CREATE ROLE `+prunerRole+` LOGIN`)
	if err := procs.SetUpPolling(t.Context(), next.relay, d.DSN, d.slot, "-database.user", relayRole); err != nil {
		t.Fatal(err)
	}
	d.createPrunerState(t)
	d.Exec(t, strings.ReplaceAll(`GRANT SELECT, DELETE ON outbox TO $role; GRANT SELECT, INSERT, UPDATE ON outbox_pruner TO $role;
		GRANT SELECT ON outbox_relay, outbox_position_seq TO $role`, "$role", prunerRole))
	d.Exec(t, `DO $$ DECLARE f regprocedure; BEGIN
		FOR f IN SELECT oid FROM pg_proc WHERE proname ~ '^pg_(current_wal|last_wal|walfile|switch_wal)' LOOP
			EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', f);
		END LOOP; END $$`)
	asRelay, asPruner := []string{"-mode=polling", "-database.user=" + relayRole}, "-database.user="+prunerRole

	d.relay(t, next, append(asRelay, "-check")...).MustEnd(t, 0)
	relay := d.relay(t, next, asRelay...).Streaming(t)
	relay.AwaitReady(t)
	d.writeEvents(t)
	d.pruner(t, next, asPruner, "-check").MustEnd(t, 0)
	pruner := d.pruner(t, next, asPruner, "-interval=1s")
	d.awaitTrue(t, `(SELECT count(*) FROM outbox) <= 1`)
	pruner.Stop(t)
	relay.Stop(t)
	d.requireDeliveredOnce(t)
	if output := relay.Stderr() + pruner.Stderr(); strings.Contains(output, "permission denied") {
		t.Errorf("a program called a WAL function:\n%s", output)
	}
}
