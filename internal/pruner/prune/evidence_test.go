package prune_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const positionedDDL = `CREATE TABLE outbox (id bigint, payload text, position bigserial)`

// progressDDL is the progress table with all of its columns.
var progressDDL = oldProgressDDL + "; " + progress.MigrationSQL(dbstate.Name{Schema: "public", Table: "outbox_relay"})

// polledRig has the progress row of a relay that has polled the table from its first position.
func polledRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, positionedDDL)
	r.exec(progressDDL)
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES ($1, 'outbox', 'polling', 0, 0)`, r.slot)
	return r
}

// coverAndPass moves the progress past every row, and makes a pass that must succeed.
func (r *rig) coverAndPass(change ...func(*prune.Config)) {
	r.t.Helper()
	r.exec(`UPDATE outbox_relay SET done = (SELECT last_value - (NOT is_called)::int FROM outbox_position_seq)`)
	if err := r.pass(append(change, impatient)...); err != nil {
		r.t.Fatalf("pass: %v\n%s", err, r.log)
	}
}

// A relay never reads these positions, although its progress is above them.
func TestRowsBelowTheFirstPositionAreKept(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		sql      string
		position int
	}{
		"zero":               {``, 0},
		"negative":           {``, -5},
		"old progress table": {`ALTER TABLE outbox_relay DROP start_position`, 0},
		"below the start":    {`SELECT setval('outbox_position_seq', 10); UPDATE outbox_relay SET start_position = 10`, 7},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := polledRig(t)
			r.exec(tt.sql)
			r.coverAndPass()
			r.exec(`INSERT INTO outbox VALUES (1, 'x', $1)`, tt.position)
			r.insert(2)
			r.coverAndPass()
			r.want("1")
			if !strings.Contains(r.log.String(), "without proof of delivery") {
				t.Errorf("the kept row is not reported\n%s", r.log)
			}
		})
	}
}

// asEarlierRelease removes what only this release stores in the pruner's state.
func (r *rig) asEarlierRelease() {
	r.t.Helper()
	r.exec(`UPDATE outbox_pruner SET state = regexp_replace(state::text, '"above": \d+, ', '', 'g')::jsonb`)
	if one[bool](r, `SELECT state::text LIKE '%above%' FROM outbox_pruner`) {
		r.t.Fatal("the state still has a position limit")
	}
}

// A checkpoint without acknowledgements says only that the stream has passed the rows.
func TestInferredCheckpointNeedsThePublication(t *testing.T) {
	t.Parallel()
	for _, member := range []string{"TABLE outbox", "TABLES IN SCHEMA public"} {
		t.Run(member, func(t *testing.T) {
			t.Parallel()
			r := rigOn(t, pgtest.CreateDB(t, pgtest.SharedSince(t, 15)), positionedDDL)
			r.exec(progressDDL + `; ALTER PUBLICATION pub SET ` + member)
			r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position, checkpoint_at) VALUES ($1, 'outbox', 'replication', 0, 0, now())`, r.slot)
			r.coverAndPass()
			r.insert(1)
			r.coverAndPass()
			r.want("")
			r.exec(`ALTER PUBLICATION pub DROP ` + member)
			r.insert(2)
			r.coverAndPass()
			r.insert(3)
			r.exec(`ALTER PUBLICATION pub ADD ` + member)
			r.insert(4)
			r.coverAndPass(young)
			r.asEarlierRelease()
			r.coverAndPass()
			r.want("2 3")
		})
	}
}

func TestAcknowledgedPositionsNeedNoPublication(t *testing.T) {
	t.Parallel()
	r := polledRig(t)
	r.exec(`DROP PUBLICATION pub`)
	r.exec(`UPDATE outbox_relay SET mode = 'replication', checkpoint_at = now(), state = '{"acked_above": 1}'`)
	r.coverAndPass()
	r.insert(1, 2)
	r.coverAndPass()
	r.want("1")
}

func TestPolledProofOfAnEarlierReleaseContinues(t *testing.T) {
	t.Parallel()
	r := polledRig(t)
	r.exec(`ALTER TABLE outbox_relay DROP start_position`)
	r.coverAndPass(young)
	r.exec(`INSERT INTO outbox VALUES (1, 'x', DEFAULT), (2, 'x', 0)`)
	r.coverAndPass(young)
	r.asEarlierRelease()
	r.coverAndPass()
	r.want("2")
}

func TestPositionsSurviveARewrite(t *testing.T) {
	t.Parallel()
	r := polledRig(t)
	r.insert(1)
	r.coverAndPass(young)
	for i, rewrite := range []string{`VACUUM FULL outbox`, `ALTER TABLE outbox ALTER id TYPE numeric`} {
		r.insert(int64(i + 2))
		r.exec(rewrite)
		r.coverAndPass(young)
	}
	r.coverAndPass()
	r.want("")
}

// Aurora rejects these functions unless logical replication is enabled.
func TestPolledTablesNeedNoWALFunction(t *testing.T) {
	t.Parallel()
	r := polledRig(t)
	name, role := r.role()
	r.exec(fmt.Sprintf(`GRANT SELECT ON outbox_relay, outbox_position_seq TO %s; DO $$ DECLARE f regprocedure; BEGIN
		FOR f IN SELECT oid FROM pg_proc WHERE proname ~ '^pg_(current_wal|last_wal|walfile|switch_wal)' LOOP
			EXECUTE format('REVOKE EXECUTE ON FUNCTION %%s FROM PUBLIC', f);
		END LOOP; END $$`, name))
	r.insert(1)
	r.coverAndPass(role)
	r.want("")
	if report := prune.Check(r.ctx(), r.config(role)); report.ExitCode != 0 {
		t.Errorf("the check fails: %+v", report.Checks)
	}
}

// PostgreSQL keeps no trace of an EXCEPT list that was removed again.
func TestTableExcludedFromAllTables(t *testing.T) {
	t.Parallel()
	r := rigOn(t, pgtest.CreateDB(t, pgtest.SharedSince(t, 19)), tableDDL)
	r.exec(`DROP PUBLICATION pub; CREATE PUBLICATION pub FOR ALL TABLES WITH (publish = 'insert')`)
	r.createSlot(r.slot)
	r.mustPass()
	r.exec(`ALTER PUBLICATION pub SET ALL TABLES EXCEPT (TABLE outbox)`)
	r.insert(1)
	r.exec(`ALTER PUBLICATION pub SET ALL TABLES`)
	r.mustPass()
	r.want("1")
	if !strings.Contains(r.log.String(), "an EXCEPT list can omit a table") {
		t.Errorf("the reason is not logged\n%s", r.log)
	}

	_, remedy, _ := strings.Cut(r.log.String(), `"remedy":"-once -assume.relayed.before `)
	remedy, _, _ = strings.Cut(remedy, `"`)
	before, err := time.Parse(time.RFC3339, remedy)
	if err != nil {
		t.Fatalf("%v\n%s", err, r.log)
	}
	r.insert(2)
	r.mustPass(func(c *prune.Config) { c.AssumeBefore = before })
	r.want("2")

	r.exec(`ALTER PUBLICATION pub SET ALL TABLES EXCEPT (TABLE outbox)`)
	r.refused(r.pass(), errclass.Configuration, "EXCEPT list")
}

func TestInheritanceChildren(t *testing.T) {
	t.Parallel()
	t.Run("slot", func(t *testing.T) {
		t.Parallel()
		r := started(t, pgtest.NewDB(t), tableDDL+`; CREATE TABLE child () INHERITS (outbox)`)
		r.exec(`INSERT INTO outbox VALUES (1); INSERT INTO child VALUES (2)`)
		r.mustPass()
		r.want("")
		r.exec(`ALTER PUBLICATION pub DROP TABLE child; INSERT INTO child VALUES (3); ALTER PUBLICATION pub ADD TABLE child`)
		r.mustPass()
		r.exec(`CREATE TABLE grandchild () INHERITS (child)`)
		r.exec(`INSERT INTO grandchild VALUES (4)`)
		r.exec(`ALTER PUBLICATION pub ADD TABLE grandchild`)
		r.mustPass()
		r.exec(`INSERT INTO grandchild VALUES (5)`)
		r.mustPass()
		r.want("3 4")
	})
	t.Run("progress", func(t *testing.T) {
		t.Parallel()
		r := polledRig(t)
		r.coverAndPass()
		r.exec(`CREATE TABLE outbox_child () INHERITS (outbox)`)
		r.coverAndPass()
		r.exec(`INSERT INTO outbox_child VALUES (1)`)
		r.refusedLate()
		r.want("1")
		r.coverAndPass(matching(t, `public\.outbox.*`))
		r.want("")
	})
}
