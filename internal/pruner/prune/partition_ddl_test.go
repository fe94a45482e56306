package prune_test

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// propertiesSQL describes a partition without its name.
const propertiesSQL = `SELECT concat_ws(' | ', relreplident, reloptions, relrowsecurity, relacl,
		ARRAY(SELECT (indisprimary, indisunique, indisreplident, indkey, indpred IS NULL)::text FROM pg_index WHERE indrelid = c.oid ORDER BY 1),
		ARRAY(SELECT (attname, attnotnull, atthasdef, attacl)::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 ORDER BY 1),
		ARRAY(SELECT (tgname, tgfoid, tgtype)::text FROM pg_trigger WHERE tgrelid = c.oid ORDER BY 1),
		ARRAY(SELECT (polname, polcmd, polroles, pg_get_expr(polwithcheck, polrelid))::text FROM pg_policy WHERE polrelid = c.oid ORDER BY 1))
	FROM pg_class c WHERE oid = $1::text::regclass`

func TestNewPartitionWorksLikeTheNewest(t *testing.T) {
	t.Parallel()
	for name, ddl := range map[string]string{
		"full identity":   `ALTER TABLE outbox_0 REPLICA IDENTITY FULL`,
		"own primary key": `ALTER TABLE outbox_0 ADD PRIMARY KEY (id)`,
		"own identity index": `ALTER TABLE outbox_0 ALTER payload SET NOT NULL; CREATE UNIQUE INDEX "x USING y" ON outbox_0 (id, payload);
			ALTER TABLE outbox_0 REPLICA IDENTITY USING INDEX "x USING y"`,
		"inherited identity index": `CREATE UNIQUE INDEX ON outbox (id, created_at); ALTER TABLE outbox_0 REPLICA IDENTITY USING INDEX outbox_0_id_created_at_idx`,
		"everything else": `ALTER TABLE outbox_0 REPLICA IDENTITY FULL, SET (fillfactor = 70), ALTER payload SET DEFAULT 'x', ENABLE ROW LEVEL SECURITY,
				ADD CHECK (created_at < now() + interval '1 hour');
			CREATE INDEX ON outbox_0 (payload) WHERE id > 0; GRANT INSERT, UPDATE (payload) ON outbox_0 TO PUBLIC;
			CREATE POLICY writers ON outbox_0 FOR INSERT WITH CHECK (id > 0);
			CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
			CREATE TRIGGER keep BEFORE INSERT ON outbox_0 FOR EACH ROW EXECUTE FUNCTION keep()`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, partitionedDDL+"; DROP TABLE outbox_default, outbox_10; "+ddl)
			r.exec(`ALTER PUBLICATION pub SET (publish = 'insert, delete')`)
			r.createSlot(r.slot)
			r.mustPass(func(c *prune.Config) { c.Ahead = 1 })
			created := one[string](r, `INSERT INTO outbox VALUES (1, current_date + 1, 'x') RETURNING tableoid::regclass::text`)
			r.exec(`DELETE FROM outbox WHERE created_at = current_date + 1`)
			if got, want := one[string](r, propertiesSQL, created), one[string](r, propertiesSQL, "outbox_0"); got != want {
				t.Errorf("the new partition has\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// twoExpiredDDL has a second expired partition, which is newer than outbox_10.
const twoExpiredDDL = partitionedDDL + `; DROP TABLE outbox_default; ALTER TABLE outbox ADD PRIMARY KEY (id, created_at);
	DO $$ BEGIN EXECUTE format('CREATE TABLE outbox_9 PARTITION OF outbox FOR VALUES FROM (%L) TO (%L)', current_date - 9, current_date - 8); END $$`

func TestObstacleKeepsOnlyItsPartition(t *testing.T) {
	t.Parallel()
	const referencing = `CREATE TABLE receipts (id bigint, created_at timestamptz, FOREIGN KEY (id, created_at) REFERENCES outbox)`
	for name, tt := range map[string]struct{ obstacle, want, repair string }{
		"unused foreign key": {obstacle: referencing},
		"referenced row":     {referencing + `; INSERT INTO receipts VALUES (1, current_date - 10)`, "rows of public.receipts", `DELETE FROM receipts`},
		"view":               {`CREATE VIEW report AS SELECT id FROM outbox_10`, "view report depends", `DROP VIEW report`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := started(t, pgtest.NewDB(t), twoExpiredDDL)
			r.exec(`INSERT INTO outbox VALUES (1, current_date - 10), (2, current_date - 9)`)
			r.mustPass(young)
			r.exec(tt.obstacle)
			if tt.want != "" {
				stop := r.follow()
				r.refused(r.pass(drop), errclass.Human, "outbox_10", tt.want)
				stop()
				r.wantPartitions("0 10")
				r.want("1")
				r.exec(tt.repair)
			}
			r.mustPass(drop)
			r.wantPartitions("0")
			if one[bool](r, `SELECT to_regclass('outbox_10') IS NOT NULL`) {
				t.Error("the partition was detached, but not dropped")
			}
		})
	}
}

func TestInterruptedDetachIsNamed(t *testing.T) {
	t.Parallel()
	r := started(t, pgtest.NewDB(t), twoExpiredDDL)
	r.exec(`INSERT INTO outbox VALUES (1, current_date - 10), (2, current_date - 9)`)
	reader, detacher := r.db.Connect(t), r.db.Connect(t)
	if _, err := reader.Exec(r.ctx(), `BEGIN; SELECT FROM outbox`); err != nil {
		t.Fatal(err)
	}
	ctx, detached := r.ctx(), make(chan error, 1)
	go func() {
		_, err := detacher.Exec(ctx, `ALTER TABLE outbox DETACH PARTITION outbox_10 CONCURRENTLY`)
		detached <- err
	}()
	r.until(`SELECT EXISTS (SELECT FROM pg_inherits WHERE inhdetachpending)`)
	r.exec(`SELECT pg_cancel_backend($1)`, detacher.PgConn().PID())
	if err := <-detached; err == nil {
		t.Fatal("the detach was not interrupted")
	}
	if _, err := reader.Exec(r.ctx(), `COMMIT`); err != nil {
		t.Fatal(err)
	}

	stop := r.follow()
	err := r.pass(drop, func(c *prune.Config) { c.Retention = 24 * time.Hour })
	stop()
	r.refused(err, errclass.Human, "CONCURRENTLY has not finished", "FINALIZE")
	r.wantPartitions("0")
	r.exec(printed.SQL(t, err.Error()))
	r.mustPass(drop)
}
