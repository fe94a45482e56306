package database_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// insertInto commits a row of an outbox that goes by another name.
func insertInto(table, id string) string {
	return `INSERT INTO ` + table + ` (id, aggregatetype, aggregateid, payload) VALUES ('` + id + `', 'all', 'k', 'x')`
}

// TestRenamedBeforeItsFirstRow renames the outbox while the relay has seen no row of it yet. What is written under the
// other name comes through the slot, and to skip it as another table's would lose it.
func TestRenamedBeforeItsFirstRow(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, now string // the other name
		sql       []string
		rows      []string
	}{
		{"for good", "public.outbox_v1", []string{`ALTER TABLE outbox RENAME TO outbox_v1`, insertInto("outbox_v1", "r1")}, []string{"r1"}},
		{"and back", "public.outbox_v1", []string{`ALTER TABLE outbox RENAME TO outbox_v1`, insertInto("outbox_v1", "r1"),
			`ALTER TABLE outbox_v1 RENAME TO outbox`, insertInto("outbox", "r2")}, []string{"r1", "r2"}},
		{"to another schema", "attic.outbox", []string{`CREATE SCHEMA attic`, `ALTER TABLE outbox SET SCHEMA attic`, insertInto("attic.outbox", "r1")}, []string{"r1"}},
		{"schema renamed and back", "attic.outbox", []string{`ALTER SCHEMA public RENAME TO attic`, insertInto("attic.outbox", "r1"),
			`ALTER SCHEMA attic RENAME TO public`, insertInto("outbox", "r2")}, []string{"r1", "r2"}},
		{"swapped in one transaction", "public.outbox_v1", []string{`DO $$ BEGIN ALTER TABLE outbox RENAME TO outbox_v1; CREATE TABLE outbox (LIKE outbox_v1 INCLUDING ALL);
			ALTER PUBLICATION outbox_relay ADD TABLE outbox; ` + insertInto("outbox_v1", "r1") + `; END $$`, insertInto("outbox", "r2")}, []string{"r1", "r2"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable)
			p := r.stream(t)
			execAt(t, r.db.DSN, test.sql...)
			p.mustStand(t, test.now, "table.include.list", "start with both names")
			p = r.stream(t, "-table.include.list", "public.outbox,"+strings.ReplaceAll(test.now, ".", `\.`))
			r.records(t, test.rows...)
			p.Stop(t)
		})
	}
}

// passedBy is what the relay says before it passes rows of an unnamed table by.
const passedBy = "ignoring a published table that has the columns of an outbox; add it to table.include.list if it is one; " +
	"otherwise remove it from the publication, unless something else reads it there"

// swap exchanges the outbox for a new one, and writes into both.
var swap = []string{`ALTER TABLE outbox RENAME TO outbox_v1`, `CREATE TABLE outbox (LIKE outbox_v1 INCLUDING ALL)`}

// TestSwappedWhileStopped: nothing tells the relay any more that the table of another name was the outbox. A publication
// that names it still says that its rows are wanted, so none is passed by, however often the relay is started.
func TestSwappedWhileStopped(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.stream(t).Stop(t)
	execAt(t, r.db.DSN, append(swap, `ALTER PUBLICATION outbox_relay ADD TABLE outbox`, insertInto("outbox_v1", "r1"), insertInto("outbox", "r2"))...)
	for range 2 {
		r.stream(t).mustStand(t, "public.outbox_v1", "table.include.list", "remove it from the publication")
	}
	p := r.stream(t, "-table.include.list", `public\.outbox,public\.outbox_v1`)
	r.records(t, "r1", "r2")
	p.Stop(t)
}

// mustStand demands that the relay stands before a row, red and with these words, and stops in good order all the same.
func (p *relay) mustStand(t testing.TB, words ...string) {
	t.Helper()
	line := p.Await(t, 0, "replication paused: published table is not in table.include.list")
	body := p.AwaitRed(t, patience)
	for _, word := range words {
		if !strings.Contains(body, word) || !strings.Contains(line.Text, word) {
			t.Errorf("not %q in both of\n%s\n%s", word, body, line.Text)
		}
	}
	p.Stop(t)
}

// TestOutboxAddedToThePublication adds a second outbox to the publication of a running relay, and to no list. It is red at
// once, and relays the first one's events up to the first row of the second, which it neither skips nor sends. When the
// table is out of the publication again, it goes on by itself.
func TestOutboxAddedToThePublication(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `CREATE TABLE other (LIKE outbox INCLUDING ALL)`)
	p := r.stream(t)
	p.AwaitReady(t)
	r.db.Exec(t, `ALTER PUBLICATION outbox_relay ADD TABLE other`)
	p.mustTurnRed(t, "public.other", "table.include.list")
	r.insert(t, "r1")
	r.records(t, "r1")
	execAt(t, r.db.DSN, insertInto("other", "o1"), insertInto("outbox", "r2"))
	p.Await(t, 0, "replication paused: published table is not in table.include.list")
	r.db.Exec(t, `ALTER PUBLICATION outbox_relay DROP TABLE other`)
	if got := ids(r.records(t, "r1", "r2")); len(got) != 2 {
		t.Errorf("records %v, want r1 and r2 once", got)
	}
	p.AwaitReady(t)
	p.Stop(t)
}

// TestPublicationOfAllTables cannot tell another team's table from an outbox: its rows are passed by, with a warning.
func TestPublicationOfAllTables(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `CREATE TABLE other (LIKE outbox INCLUDING ALL)`, `CREATE PUBLICATION outbox_relay FOR ALL TABLES`)
	p := r.stream(t, "-slot.create")
	execAt(t, r.db.DSN, insertInto("outbox", "r1"), insertInto("other", "o1"), insertInto("outbox", "r2"))
	r.records(t, "r1", "r2")
	if line := p.Await(t, 0, passedBy); !strings.Contains(line.Text, "public.other") {
		t.Errorf("the warning does not name the table: %s", line.Text)
	}
	p.Stop(t)
}

// streamBeforePartitioning returns a relay whose slot is confirmed past the row r1 of a plain table.
func streamBeforePartitioning(t *testing.T) (*rig, *relay) {
	t.Helper()
	r := newRig(t, strings.Replace(outboxTable, "id text PRIMARY KEY", "id text", 1),
		`CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert', publish_via_partition_root = true)`)
	p := r.stream(t, "-slot.create")
	r.insert(t, "r1")
	r.awaitConfirmed(t)
	return r, p
}

const partitionOutbox = `DO $$ BEGIN ALTER TABLE outbox RENAME TO outbox_old; CREATE TABLE outbox (LIKE outbox_old) PARTITION BY LIST (aggregateid);
	ALTER TABLE outbox ATTACH PARTITION outbox_old DEFAULT; ALTER PUBLICATION outbox_relay DROP TABLE outbox_old; ALTER PUBLICATION outbox_relay ADD TABLE outbox; END $$`

// TestOutboxBecomesAPartition is how a plain table is made a partitioned one: it gets another name and becomes a
// partition of a new outbox. It is announced by that name, but its rows come as the outbox's, so there is nothing to refuse.
func TestOutboxBecomesAPartition(t *testing.T) {
	t.Parallel()
	r, p := streamBeforePartitioning(t)
	execAt(t, r.db.DSN, `DELETE FROM outbox`, partitionOutbox)
	r.insert(t, "r2")
	r.requireRecords(t, "r1", "r2")
	if strings.Contains(p.Stderr()+p.Stdout(), "ignoring a published table") {
		t.Error("a partition's rows are said to be passed by")
	}
	p.Stop(t)
}

// The relay cannot tell the rows that it has sent from any that were written while neither table was published.
func TestOutboxWithRowsBecomesAPartition(t *testing.T) {
	t.Parallel()
	r, p := streamBeforePartitioning(t)
	execAt(t, r.db.DSN, partitionOutbox)
	r.insert(t, "r2")
	p.AwaitRed(t, patience, "existing rows of public.outbox", "-snapshot.mode no_data")
	p.Stop(t)

	p = r.stream(t, "-snapshot.mode", "no_data")
	r.requireRecords(t, "r1", "r2")
	p.AwaitReady(t)
	p.Stop(t)
}

// TestUnloggedPartition: PostgreSQL publishes the root, and never writes such a partition's rows into the WAL.
func TestUnloggedPartition(t *testing.T) {
	t.Parallel()
	r := newRig(t, strings.Replace(outboxTable, "id text PRIMARY KEY", "id text", 1)+` PARTITION BY LIST (aggregateid)`,
		`CREATE TABLE part_k PARTITION OF outbox FOR VALUES IN ('k') PARTITION BY LIST (aggregatetype)`,
		`CREATE UNLOGGED TABLE part_k_all PARTITION OF part_k FOR VALUES IN ('all')`)
	r.launch(t).MustEnd(t, exitConfig, "part_k_all", "unlogged", "SET LOGGED")
	r.launch(t, "-check").MustEnd(t, exitConfig, "part_k_all", "unlogged")
	r.db.Exec(t, `ALTER TABLE part_k_all SET LOGGED`)
	p := r.stream(t)
	r.insert(t, "r1")
	r.records(t, "r1")
	execAt(t, r.db.DSN, `CREATE FOREIGN DATA WRAPPER nowhere`, `CREATE SERVER far FOREIGN DATA WRAPPER nowhere`,
		`CREATE FOREIGN TABLE part_far PARTITION OF outbox FOR VALUES IN ('far') SERVER far`)
	p.mustTurnRed(t, "part_far", "foreign")
	r.db.Exec(t, `ALTER TABLE outbox DETACH PARTITION part_far`)
	p.AwaitReady(t)
	p.Stop(t)
}

// TestPollingWaitsForAColumnThatIsMissing takes a column away for a while, as a migration in steps does. Rows are read as the table
// is then, so they only have to wait.
func TestPollingWaitsForAColumnThatIsMissing(t *testing.T) {
	t.Parallel()
	r, path := newRig(t, outboxTable), proctest.Build(t, procs.RelayPackage)
	if err := procs.SetUpPolling(wait.Context(t, patience), path, r.dsn, r.db.Name); err != nil {
		t.Fatal(err)
	}
	p := r.stream(t, "-mode", "polling")
	r.insert(t, "r1")
	r.records(t, "r1")
	execAt(t, r.db.DSN, `ALTER TABLE outbox RENAME payload TO body`, `INSERT INTO outbox (id, aggregatetype, aggregateid, body) VALUES ('r2', 'all', 'k', 'x')`)
	if _, err := p.WaitLog(wait.Context(t, patience), 0, procs.Field("reason", "table_columns")); err != nil {
		t.Fatalf("the relay does not wait for the column: %v", err)
	}
	p.AwaitRed(t, patience, `no column "payload"`)
	execAt(t, r.db.DSN, `ALTER TABLE outbox RENAME body TO payload`)
	r.records(t, "r2")
	p.Stop(t)
}
