package prune_test

import (
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// TestRefused brings the pruner into states in which nothing is proven of new rows. It says why, and keeps even what was proven before.
func TestRefused(t *testing.T) {
	t.Parallel()
	second := func(c *prune.Config) {
		c.Slots = append(c.Slots, prune.Slot{Name: c.Slots[0].Name + "_two", Publication: "pub"})
	}
	const partitioned = `DROP TABLE outbox; CREATE TABLE outbox (id bigint, payload text) PARTITION BY RANGE (id); ALTER PUBLICATION pub SET TABLE outbox; `
	tests := []struct {
		name, sql string // SLOT stands for the slot's name
		change    func(*prune.Config)
		class     errclass.Class
		want      string
	}{
		{"no slot", `SELECT pg_drop_replication_slot('SLOT')`, nil, errclass.Human, "does not exist: delivery cannot be proven"},
		{"physical slot", `SELECT pg_create_physical_replication_slot('SLOT_two', true)`, second, errclass.Configuration, "not logical"},
		{"temporary slot", `SELECT pg_create_logical_replication_slot('SLOT_two', 'pgoutput', true)`, second, errclass.Configuration, "temporary"},
		{"slot of another plugin", `SELECT pg_create_logical_replication_slot('SLOT_two', 'test_decoding')`, second, errclass.Configuration, "output plugin"},
		{"no publication", `DROP PUBLICATION pub`, nil, errclass.Configuration, "does not exist"},
		{"publication without the table", `ALTER PUBLICATION pub DROP TABLE outbox`, nil, errclass.Configuration, "does not include public.outbox"},
		{"publication without inserts", `ALTER PUBLICATION pub SET (publish = 'update')`, nil, errclass.Configuration, "does not publish inserts"},
		{"publication with a filter", `ALTER PUBLICATION pub SET TABLE outbox WHERE (id > 5)`, nil, errclass.Configuration, "hides rows"},
		{"unpublished child", `CREATE TABLE child () INHERITS (outbox)`, nil, errclass.Configuration, "public.child, which inherits"},
		{"no table", `ALTER TABLE outbox RENAME TO inbox`, nil, errclass.Configuration, "does not exist"},
		{"a view", `ALTER TABLE outbox RENAME TO inbox; CREATE VIEW outbox AS SELECT * FROM inbox`, nil, errclass.Configuration, "is not a table"},
		{"unlogged partition of a partition", partitioned + `CREATE TABLE low PARTITION OF outbox FOR VALUES FROM (0) TO (100) PARTITION BY RANGE (id); CREATE UNLOGGED TABLE lower PARTITION OF low DEFAULT`,
			nil, errclass.Configuration, "public.lower is unlogged"},
		{"foreign partition", partitioned + `CREATE FOREIGN DATA WRAPPER nowhere; CREATE SERVER far FOREIGN DATA WRAPPER nowhere; CREATE FOREIGN TABLE low PARTITION OF outbox FOR VALUES FROM (0) TO (100) SERVER far`,
			nil, errclass.Configuration, "public.low is a foreign table"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			server := pgtest.Shared(t)
			if strings.Contains(tt.sql, " WHERE ") { // row filters
				server = pgtest.SharedSince(t, 15)
			}
			r := started(t, pgtest.CreateDB(t, server), tableDDL, young)
			r.insert(1)
			r.mustPass(young)
			r.exec(strings.ReplaceAll(tt.sql, "SLOT", r.slot))
			change := []func(*prune.Config){impatient}
			if tt.change != nil {
				change = append(change, tt.change)
			}
			before := len(r.log.String())
			r.refused(r.pass(change...), tt.class, tt.want)
			if strings.Contains(r.log.String()[before:], `"pruned"`) {
				t.Errorf("the pass went on\n%s", r.log)
			}
		})
	}
}

func TestSlotOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	r, other := newRig(t, tableDDL), newRig(t, tableDDL)
	other.createSlot(other.slot)
	r.refused(r.pass(func(c *prune.Config) { c.Slots[0].Name = other.slot }), errclass.Configuration, "belongs to database")
}

func TestLostSlot(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_slot_wal_keep_size": "1MB", "min_wal_size": "32MB", "max_wal_size": "32MB"}})
	r := started(t, pgtest.CreateDB(t, server), tableDDL)
	r.insert(1)
	r.senders.close()
	for one[string](r, `SELECT wal_status FROM pg_replication_slots WHERE slot_name = $1`, r.slot) != "lost" {
		r.exec(`SELECT pg_switch_wal()`)
		r.exec(`CREATE TABLE IF NOT EXISTS filler (x int)`)
		r.exec(`INSERT INTO filler SELECT generate_series(1, 1000)`)
		r.exec(`CHECKPOINT`)
	}
	r.refused(r.pass(), errclass.Human, "is lost")
	r.want("1")
}

func TestSlotAheadOfTheWALProvesNothing(t *testing.T) {
	t.Parallel()
	r := started(t, alone(t), tableDDL)
	r.senders.close()
	r.until(`SELECT NOT active FROM pg_replication_slots WHERE slot_name = $1`, r.slot)
	r.insert(1)
	r.db.ConfirmAhead(t, r.slot, one[pglogrepl.LSN](r, `SELECT (pg_current_wal_lsn() + 1000000)::text`))
	r.insert(2)
	err := r.pass()
	r.want("1 2")
	r.refused(err, errclass.Human, "the server's WAL ends at")

	r.exec(`CREATE TABLE filler AS SELECT generate_series(1, 50000)`) // the WAL passes the slot
	r.mustPass()
	r.insert(3)
	r.mustPass()
	r.want("1 2")
}

// TestAdvice does what the pruner says: a pass fails, its error ends with SQL to run, and after that rows go.
func TestAdvice(t *testing.T) {
	t.Parallel()
	tests := []struct{ name, fault, want string }{ // ROLE stands for the pruner's
		{"no right to delete", `REVOKE DELETE ON outbox FROM ROLE`, "GRANT SELECT, DELETE"},
		{"a policy", `ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`, "BYPASSRLS"},
		{"no state", `DROP TABLE outbox_pruner`, "CREATE TABLE"},
		{"no right to the state", `REVOKE ALL ON outbox_pruner FROM ROLE`, "GRANT"},
		{"a state that is none", `INSERT INTO outbox_pruner VALUES ('public.outbox', '[]')`, "DELETE FROM"},
		{"no right to the progress of polling", oldProgressDDL, `GRANT SELECT ON "public"."outbox_relay"`},
		{"no inserts published", `ALTER PUBLICATION pub SET (publish = 'delete')`, "ALTER PUBLICATION"},
		{"unlogged", `DROP PUBLICATION pub; ALTER TABLE outbox SET UNLOGGED; CREATE PUBLICATION pub FOR ALL TABLES WITH (publish = 'insert')`, "SET LOGGED"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, tableDDL)
			r.createSlot(r.slot)
			name, role := r.role()
			r.exec(`GRANT EXECUTE ON FUNCTION pg_stat_reset_replication_slot(text) TO ` + name)
			r.exec(strings.ReplaceAll(tt.fault, "ROLE", name))
			stop := r.follow()
			err := r.pass(role)
			stop()
			if err == nil {
				t.Fatalf("the pass succeeded\n%s", r.log)
			}
			advice := printed.SQL(t, err.Error())
			if !strings.Contains(advice, tt.want) {
				t.Fatalf("%v\nis to end with SQL that has %q", err, tt.want)
			}
			r.exec(advice)
			if r.db.Server.Major() >= 19 && strings.Contains(tt.fault, "FOR ALL TABLES") { // there, such a publication proves nothing
				r.exec(`DROP PUBLICATION pub; CREATE PUBLICATION pub FOR TABLE outbox WITH (publish = 'insert')`)
			}
			r.mustPass(role)
			r.insert(1)
			r.mustPass(role)
			r.want("")
		})
	}
}

// A partition goes with the rights of its owner, who must be no administrator: no SQL is given that would make the pruner one.
func TestPartitionsOfAnAdministrator(t *testing.T) {
	t.Parallel()
	r := newRig(t, partitionedDDL)
	r.createSlot(r.slot)
	name, role := r.role()
	r.refused(r.pass(role, drop), errclass.Configuration, "let an ordinary role own the partitions", name)
}
