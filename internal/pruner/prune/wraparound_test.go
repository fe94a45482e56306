package prune_test

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// skipTransactions moves the rig's own server more than 2^31 transactions ahead. The ledger stays valid, as it does
// for a pruner that has run all the time.
func (r *rig) skipTransactions() {
	r.t.Helper()
	r.db.SkipTransactions(r.t)
	r.conn = r.db.Connect(r.t)
	r.exec(`UPDATE outbox_pruner SET state = jsonb_set(state, '{newest}', pg_current_xact_id()::text::jsonb)`)
}

// wrappedDB is on a server whose transaction ids have wrapped around once.
func wrappedDB(t *testing.T) *pgtest.DB {
	t.Helper()
	server := pgtest.NewSkippable(t)
	if err := server.SetNextTransactionID(t.Context(), 1<<32+1<<20); err != nil {
		t.Fatal(err)
	}
	return pgtest.CreateDB(t, server)
}

func TestOldAssumptionReleasesNoNewRow(t *testing.T) {
	t.Parallel()
	r := started(t, wrappedDB(t), tableDDL)
	then := one[time.Time](r, `SELECT clock_timestamp()`)
	r.dropSlot(r.slot)
	r.skipTransactions()
	r.insert(1) // no slot has it
	r.createSlot(r.slot)
	r.mustPass(func(c *prune.Config) { c.AssumeBefore = then })
	r.want("1")
	r.mustPass(func(c *prune.Config) { c.AssumeBefore = time.Now() })
	r.want("")
}

func TestOldMarkExpiresNoNewRow(t *testing.T) {
	t.Parallel()
	forAnHour := func(c *prune.Config) { c.Retention = time.Hour }
	r := started(t, wrappedDB(t), tableDDL, forAnHour)
	r.dropSlot(r.slot)
	r.skipTransactions()
	r.createSlot(r.slot)
	r.mustPass(forAnHour)
	r.insert(1)
	r.exec(`UPDATE outbox_pruner SET state = jsonb_set(state, '{marks, 0, at}', to_jsonb(now() - interval '2 hours'))`)
	r.mustPass(forAnHour)
	r.want("1")
	r.mustPass()
	r.want("")
}

// The proofs of these rows compare them with the catalog rows of the publication and of the schema.
func TestOldCatalogRowsKeepNoNewRow(t *testing.T) {
	t.Parallel()
	r := anyRig(t, pgtest.CreateDB(t, pgtest.NewSkippable(t)), keyedDDL)
	r.exec(progressDDL)
	r.skipTransactions()
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position, checkpoint_at, state)
		VALUES ($1, 'outbox', 'replication', 0, 0, now(), '{"acked_above": 2}')`, r.slot)
	r.createSlot(r.slot)
	r.mustPass()
	r.exec(`CREATE TABLE outbox_4 PARTITION OF outbox FOR VALUES FROM ('2020-01-04') TO ('2020-01-05')`)
	r.exec(`INSERT INTO outbox (id, created_at) VALUES (1, '2020-01-01'), (2, '2020-01-01'), (3, '2020-01-04'); UPDATE outbox_relay SET done = 3`)
	r.mustPass()
	r.want("")
}

func TestRemedyForWraparoundKeepsTheAnchorOfACheckpoint(t *testing.T) {
	t.Parallel()
	const checkpointSQL = `UPDATE outbox_relay SET done = $1::int8, checkpoint_at = now(),
		state = jsonb_build_object('anchor', jsonb_build_object('position', $1::int8, 'rows', 1))`
	r := anyRig(t, pgtest.CreateDB(t, pgtest.NewSkippable(t)), positionedDDL)
	r.exec(progressDDL)
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES ($1, 'outbox', 'replication', 0, 0)`, r.slot)
	r.insert(1, 2)
	r.exec(checkpointSQL, 2)
	r.skipTransactions()

	err := r.pass()
	r.refused(err, errclass.Human, "2^31", "write one")
	r.exec(printed.SQL(t, err.Error()))
	r.want("2")

	r.insert(3)
	r.exec(checkpointSQL, one[int64](r, `SELECT max(position) FROM outbox`))
	r.exec(printed.SQL(t, err.Error()))
	r.want("3")
	if err := r.pass(); err != nil {
		t.Error(err)
	}
}
