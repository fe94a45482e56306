package recovery_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// setupAdvice matches the -setup command that a message names, and captures the options that it adds.
var setupAdvice = regexp.MustCompile(`with the same options and -setup((?: -[\w.]+| \w+)*)`)

// The stream does not need the position, so a migration of that column costs only slot recovery.
func TestStreamSurvivesChangedPositionColumn(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	// Positions that are not stored before the first migration never can be, and the stop would report them with exit code 4.
	r.StopWriting()
	r.awaitCheckpoint()
	for _, migration := range []string{
		`ALTER TABLE outbox ALTER position DROP IDENTITY;
			ALTER TABLE outbox ALTER position TYPE uuid USING gen_random_uuid(), ALTER position SET DEFAULT gen_random_uuid()`,
		`ALTER TABLE outbox RENAME position TO retired`,
		`ALTER TABLE outbox ADD position text NOT NULL DEFAULT 'engineer'`,
	} {
		r.Exec(migration)
		r.Exec(r.InsertSQL())
		r.AwaitDelivery()
	}
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 0 })
	r.stopRelay()
	if out := r.MustShell("outbox-relay -config outbox.conf -check"); !strings.Contains(out, "would stream, but is not protected") {
		t.Errorf("-check does not warn:\n%s", out)
	}
	r.restart()
	r.Exec(r.InsertSQL())
	r.RequireDelivered()
}

func TestReadinessNamesASufficientSetupForANewTable(t *testing.T) {
	t.Parallel()
	const tables = "public.outbox,public.second"
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.relay = r.Relay("-table.include.list", tables).Listening(t)
	r.awaitCheckpoint()
	r.createOutbox("public.second", "")
	reasons := r.relay.AwaitRed(t, deployment.Timeout, "public.second has no progress row")
	added := setupAdvice.FindStringSubmatch(reasons)
	if added == nil {
		t.Fatalf("/readyz names no command: %s", reasons)
	}
	r.SetUp("-table.include.list", tables, added[1])
	r.AwaitDelivery()
	r.relay.AwaitReady(t)
}

// The slot holds the only record of a published table without a progress row, so a recovery cannot advance it.
// The next stream then repeats rows that were polled, here under the name of their partition.
func TestPolledRowsOfAPartitionAreNotStreamedAgain(t *testing.T) {
	t.Parallel()
	for name, tables := range map[string]string{
		"unlisted partition": "public.outbox,public.other",
		"listed partition":   "public.outbox,public.other,public.outbox_all",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, deployment.Config{FakeKafka: true, Table: `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id)) PARTITION BY HASH (id);
				CREATE TABLE outbox_all PARTITION OF outbox FOR VALUES WITH (MODULUS 1, REMAINDER 0)`})
			r.stopRelay()
			r.Exec(`CREATE TABLE other (` + deployment.Columns + `); ALTER PUBLICATION outbox_relay ADD TABLE other`)
			r.Exec(`ALTER PUBLICATION outbox_relay SET (publish_via_partition_root = false)`)
			r.AwaitWrites()
			r.Exec(`ALTER PUBLICATION outbox_relay SET (publish_via_partition_root = true)`)
			r.AwaitWrites()
			r.StopWriting()

			r.relay = r.Relay("-table.include.list", tables).Listening(t)
			r.awaitLog(0, "slot recovery complete")
			end := deployment.Query[string](r.Deployment, `SELECT pg_current_wal_lsn()::text`)
			r.Await(`SELECT confirmed_flush_lsn >= $1::text::pg_lsn FROM pg_replication_slots`, end)
			r.requireNewestLast()
		})
	}
}

// A row that the stream ignores was never sent, so it must not enter the checkpoint that its table gets later.
func TestIgnoredRowIsSentOnceItsTableIsAnOutbox(t *testing.T) {
	t.Parallel()
	const tables = "public.outbox,public.second"
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.Exec(`CREATE TABLE staging (` + deployment.Columns + `, position bigint GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (id));
		CREATE TRIGGER ledger AFTER INSERT ON staging FOR EACH ROW EXECUTE FUNCTION audit.append();
		ALTER PUBLICATION outbox_relay ADD TABLE staging`)
	r.relay = r.Relay("-table.include.list", tables, "-table.unnamed.handling.mode", "warn").Listening(t)
	r.awaitCheckpoint()
	r.insertInto("public.staging")
	r.awaitLog(0, "ignoring a published table")
	r.Exec(`ALTER TABLE staging RENAME TO second`)
	r.SetUp("-table.include.list", tables)
	r.AwaitDelivery()
}
