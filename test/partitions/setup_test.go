package partitions_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// The setup vanishes inside a transaction that has locked the outbox, while it keeps other setups out.
func TestSetupVanishes(t *testing.T) {
	forEach(t, []variant{streaming}, func(tr *trial) {
		tr.startLeader()
		tr.Exec(`CREATE ROLE shop`)
		// The event trigger gives a short step the lock that a new position column takes.
		tr.Exec(`CREATE FUNCTION lock_outbox() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN LOCK TABLE outbox; END';
			CREATE EVENT TRIGGER lock_outbox ON ddl_command_end WHEN TAG IN ('GRANT') EXECUTE FUNCTION lock_outbox()`)
		setup := func(h *host) *program {
			return tr.launch(h, procs.RelayPackage, "-setup", "-setup.url", tr.databaseURL("postgres"), "-setup.application.role", "shop")
		}
		h := tr.newHost()
		var first *program
		tr.cutAfter(postgres, h.addr, "GRANT\x00Z", func() { first = setup(h) })
		tr.within(lockBound, "it holds no lock", tr.holds(`SELECT NOT EXISTS (
			SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE client_addr = '`+string(h.addr)+`')`))
		tr.requireDelivery(postgresTakeoverBound)
		tr.requireBackendsEnd(h)
		setup(tr.newHost())
		tr.eventually("another setup has done the rest", tr.holds(`SELECT has_table_privilege('shop', 'outbox', 'INSERT')`))
		tr.within(backendBound, "the vanished setup exits", exited(first))
		tr.finish()
	})
}
