package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// PostgreSQL cannot remove the versions of a progress row while an old snapshot is open, and each statement visits them all.
func TestCheckpointWritesOneRowVersion(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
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
	r.Await(`SELECT count(DISTINCT writer::text) >= 8 FROM audit.versions`)

	if most := deployment.Query[int](r.Deployment, `SELECT max(n) FROM (SELECT count(*) AS n FROM audit.versions GROUP BY writer::text) w`); most != 1 {
		t.Errorf("one checkpoint has written %d versions of the row", most)
	}
	// A slow machine only lowers this rate.
	rate := deployment.Query[float64](r.Deployment, `SELECT (count(*) - 1) / extract(epoch FROM max(at) - min(at))::float8 FROM audit.versions`)
	if rate > 2 {
		t.Errorf("the relay writes %.1f versions of the row a second", rate)
	}
	r.Await(`SELECT slot_seen >= confirmed_flush_lsn FROM outbox_relay, pg_replication_slots`)
	r.RequireDelivered()
}
