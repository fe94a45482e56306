package partitions_test

import (
	"net/http"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const partitionedOutbox = `CREATE TABLE outbox (` + deployment.Columns + `, created_at timestamptz NOT NULL DEFAULT now(),
		position bigserial, PRIMARY KEY (id, created_at)) PARTITION BY RANGE (created_at);
	DO $$ BEGIN
		EXECUTE format('CREATE TABLE outbox_0 PARTITION OF outbox FOR VALUES FROM (%L) TO (%L)', current_date, current_date + 2);
	END $$`

// The pruner vanishes while its transaction holds the lock of a new partition.
func TestPrunerVanishesDuringDDL(t *testing.T) {
	tr := newTrial(t, streaming, deployment.Config{Table: partitionedOutbox})
	tr.Exec(`CREATE ROLE shop ROLE outbox_relay; GRANT CREATE ON SCHEMA public TO shop;
		ALTER TABLE outbox OWNER TO shop; ALTER TABLE outbox_0 OWNER TO shop`)
	tr.startLeader()
	h := tr.newHost()
	tr.cutAfter(postgres, h.addr, "CREATE TABLE", func() { tr.startPruner(h, "-partitions.ahead", "3") })
	tr.within(lockBound, "writers are not blocked", tr.holds(`SELECT NOT EXISTS (
		SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE client_addr = '`+string(h.addr)+`' AND locktype = 'relation')`))
	tr.requireDelivery(postgresTakeoverBound)
	tr.requireBackendsEnd(h)
	tr.finish()
}

// The pruner vanishes during a pass, and is replaced on another host.
func TestPrunerVanishesDuringPass(t *testing.T) {
	forEach(t, bothModes, func(tr *trial) {
		tr.startLeader()
		h := tr.newHost()
		var first *program
		tr.cutAfter(h.addr, postgres, "(DELETE FROM", func() { first = tr.startPruner(h, "-interval", "1s") })
		awaitFault := tr.throughout(longFault-notReadyBound, longFault, notReady(first))
		tr.awaitWrites()
		oldest := deployment.Query[string](tr.Deployment, `SELECT max(position)::text FROM outbox`)
		second := tr.startPruner(tr.newHost(), "-interval", "1s")
		tr.within(lockBound, "it holds no lock", tr.holds(`SELECT NOT EXISTS (
			SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE client_addr = '`+string(h.addr)+`')`))
		tr.within(backendBound, "its successor deletes rows", tr.holds(`SELECT NOT EXISTS (SELECT FROM outbox WHERE position <= `+oldest+`)`))
		tr.awaitStatus(second, "/readyz", http.StatusOK)
		tr.requireBackendsEnd(h)
		awaitFault()
		tr.requireWarning(first, 0, namesPostgres)
		tr.finish()
	})
}
