package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// PostgreSQL cannot remove the versions of a progress row while an old snapshot is open, and each statement visits them all.
func TestCheckpointWritesOneRowVersion(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.countVersions()
	r.Await(`SELECT count(DISTINCT writer::text) >= 8 FROM audit.versions`)

	if most := deployment.Query[int](r.Deployment, `SELECT max(n) FROM (SELECT count(*) AS n FROM audit.versions GROUP BY writer::text) w`); most != 1 {
		t.Errorf("one checkpoint has written %d versions of the row", most)
	}
	if rate := r.versionsPerSecond(); rate > 2 {
		t.Errorf("the relay writes %.1f versions of the row a second", rate)
	}
	r.Await(`SELECT slot_seen >= confirmed_flush_lsn FROM outbox_relay, pg_replication_slots`)
	r.RequireDelivered()
}

func TestIdleOutboxWritesAtMostOneRowVersionASecond(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.restart()
	r.awaitCheckpoint()
	r.countVersions()
	// Each attempt commits a transaction, so the relay always has WAL to release. That is the worst case of an idle server.
	r.Await(`SELECT pg_current_xact_id() IS NOT NULL AND count(*) >= 8 FROM audit.versions`)

	if rate := r.versionsPerSecond(); rate > 1 {
		t.Errorf("without events, the relay writes %.2f versions of the row a second", rate)
	}
	r.StartWriting()
	r.AwaitWrites()
	r.RequireDelivered()
}

// countVersions restarts the relay, and then records each new version of the progress row in audit.versions.
func (r *rig) countVersions() {
	r.t.Helper()
	// A stream writes twice to find the row of the limit: at its start, and once it has passed the polled events.
	r.Await(`SELECT confirmed_flush_lsn >= coalesce(filter_until, '0/0') FROM outbox_relay, pg_replication_slots`)
	r.stopRelay()
	r.restart()
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 1 })
	r.Exec(`CREATE UNLOGGED TABLE audit.versions (writer xid8, at timestamptz);
		CREATE FUNCTION audit.count() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
			INSERT INTO audit.versions VALUES (pg_current_xact_id(), clock_timestamp());
			RETURN NULL;
		END $$;
		CREATE TRIGGER count AFTER UPDATE ON outbox_relay FOR EACH ROW EXECUTE FUNCTION audit.count()`)
}

// versionsPerSecond returns the rate since countVersions. A slow machine only lowers it.
func (r *rig) versionsPerSecond() float64 {
	r.t.Helper()
	return deployment.Query[float64](r.Deployment, `SELECT (count(*) - 1) / extract(epoch FROM max(at) - min(at))::float8 FROM audit.versions`)
}
