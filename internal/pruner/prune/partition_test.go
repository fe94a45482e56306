package prune_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// partitionedDDL has the partitions of ten days ago and of today, and the default one. Numbers say where a row goes.
const partitionedDDL = `CREATE TABLE outbox (id bigint NOT NULL, created_at timestamptz NOT NULL DEFAULT now(), payload text) PARTITION BY RANGE (created_at);
	CREATE TABLE outbox_default PARTITION OF outbox DEFAULT;
	DO $$ DECLARE day date; BEGIN
		FOREACH day IN ARRAY ARRAY[current_date - 10, current_date] LOOP
			EXECUTE format('CREATE TABLE %I PARTITION OF outbox FOR VALUES FROM (%L) TO (%L)', 'outbox_' || current_date - day, day, day + 1);
		END LOOP;
	END $$`

func drop(c *prune.Config) { c.Partitions = prune.Drop }

// wantPartitions compares those that are there, by how many days ago they were.
func (r *rig) wantPartitions(want string) {
	r.t.Helper()
	got := one[string](r, `SELECT coalesce(string_agg(substring(relid::text FROM '\d+$'), ' ' ORDER BY relid::text), '') FROM pg_partition_tree('outbox') WHERE isleaf AND relid::text ~ '\d$'`)
	if got != want {
		r.t.Errorf("partitions of days ago: %s, want %s\n%s", got, want, r.log)
	}
}

// A partition goes when it is over and proven, and its rows are not deleted before. Rows without such a partition go by themselves.
func TestPartitionsAreDropped(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		before           string // the pruner
		change           func(*prune.Config)
		left, partitions string
	}{
		"dropped":       {``, drop, "101", "0"},
		"trimmed":       {``, func(c *prune.Config) { c.Partitions, c.TrimPartitions = prune.Drop, true }, "", "0"},
		"kept":          {``, func(*prune.Config) {}, "", "0 10"},
		"with unproven": {`INSERT INTO outbox VALUES (0, current_date - 10)`, drop, "0 101", "0 10"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, partitionedDDL)
			r.exec(tt.before)
			r.createSlot(r.slot)
			r.mustPass()
			r.exec(`INSERT INTO outbox SELECT i, current_date - 10 FROM generate_series(1, 100) i; INSERT INTO outbox VALUES (101, current_date), (102, current_date + 400)`)
			r.mustPass(tt.change)
			r.want(tt.left)
			r.wantPartitions(tt.partitions)
		})
	}
}

// Times without a zone are over when they are over everywhere.
func TestPartitionsByDate(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"date", "timestamp"} {
		r := started(t, pgtest.NewDB(t), `CREATE TABLE outbox (id bigint, day `+kind+`) PARTITION BY RANGE (day); DO $$ BEGIN FOR i IN 0..3 LOOP
			EXECUTE format('CREATE TABLE %I PARTITION OF outbox FOR VALUES FROM (%L) TO (%L)', 'outbox_' || i, current_date - 2 * i, current_date - 2 * i + 1); END LOOP; END $$`)
		r.mustPass(drop)
		r.wantPartitions("0")
	}
}

// Who holds the table for long costs the writers one wait in a pass, not one for each old partition.
func TestLockedTableIsTriedOnce(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.NewDB(t), partitionedDDL)
	r.exec(`DO $$ BEGIN FOR i IN 11..15 LOOP EXECUTE format('CREATE TABLE %I PARTITION OF outbox FOR VALUES FROM (%L) TO (%L)', 'outbox_' || i, current_date - i, current_date - i + 1); END LOOP; END $$`)
	r.exec(`CREATE SEQUENCE attempts; CREATE FUNCTION attempt() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN PERFORM nextval('public.attempts'); END $$;
		CREATE EVENT TRIGGER attempt ON ddl_command_start WHEN TAG IN ('DROP TABLE') EXECUTE FUNCTION attempt()`)
	reader := r.db.Connect(t)
	if _, err := reader.Exec(r.ctx(), `BEGIN; SELECT FROM outbox`); err != nil {
		t.Fatal(err)
	}
	stop := r.follow()
	r.refused(r.pass(drop), errclass.Transient, "a transaction holds the table")
	stop()
	r.wantPartitions("0 10 11 12 13 14 15")
	if n := one[int](r, `SELECT last_value FROM attempts WHERE is_called`); n != 1 {
		t.Errorf("%d attempts, want 1\n%s", n, r.log)
	}
	if _, err := reader.Exec(r.ctx(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	r.mustPass(drop)
	r.wantPartitions("0")
}

// What a partition holds that a policy hides from everybody may not have been relayed.
func TestPartitionUnderForcedRowSecurity(t *testing.T) {
	t.Parallel()
	r := newRig(t, partitionedDDL)
	r.createSlot(r.slot)
	r.exec(`INSERT INTO outbox VALUES (1, current_date - 10)`)
	name, role := r.role()
	r.exec(`GRANT EXECUTE ON FUNCTION pg_stat_reset_replication_slot(text) TO ` + name) // or a pass in which restart_lsn moves on fails earlier
	r.exec(`ALTER TABLE outbox_10 OWNER TO ` + name + `; ALTER TABLE outbox_0 OWNER TO ` + name + `; ALTER TABLE outbox_10 ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`)
	stop := r.follow()
	defer stop()
	r.refused(r.pass(role, drop), errclass.Configuration, "row-level security policy")
	r.want("1")
}
