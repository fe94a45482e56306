package check_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// broken is a state of database or cluster, what the check has to say about it, and
// whether what it says to do mends it.
type broken struct {
	name     string
	sql      string // as superuser; ROLE and SLOT stand for the names
	brokers  int
	replicas int16             // of the topic orders; 0 for no topic
	settings map[string]string // of the server or the topic
	options  func(*rig)

	check   string
	level   check.Level
	code    int
	message string
	mends   bool   // the SQL of Repair, run as superuser
	repair  string // what Repair must hold where it is no SQL
}

var brokenDatabases = []broken{
	{name: "nothing", check: "postgresql.table", level: check.OK},
	{name: "publication missing, and may not be made", sql: "DROP PUBLICATION outbox_relay", check: "postgresql.publication", level: check.Error, code: 2, message: "no permission to create it", mends: true},
	{name: "publication missing, and may be made", sql: "DROP PUBLICATION outbox_relay; ALTER TABLE outbox OWNER TO ROLE; GRANT CREATE ON DATABASE DB TO ROLE",
		check: "postgresql.publication", level: check.OK, message: "the relay would create it: CREATE PUBLICATION"},
	{name: "publication missing, and autocreate disabled", sql: "DROP PUBLICATION outbox_relay", options: func(r *rig) { r.config.Replication.Autocreate = start.Disabled },
		check: "postgresql.publication", level: check.Error, code: 2, message: "autocreate.mode is disabled", mends: true},
	{name: "publication without the table", sql: "ALTER PUBLICATION outbox_relay DROP TABLE outbox", check: "postgresql.publication", level: check.Error, code: 2, message: "does not include", mends: true},
	{name: "publication without inserts", sql: "ALTER PUBLICATION outbox_relay SET (publish = 'delete')", check: "postgresql.publication", level: check.Error, code: 2, message: "does not publish inserts", mends: true},
	{name: "partitions under their own names", sql: "DROP TABLE outbox; CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, type text, payload jsonb) PARTITION BY LIST (type); ALTER PUBLICATION outbox_relay ADD TABLE outbox",
		check: "postgresql.publication", level: check.Error, code: 2, message: "partitioned", mends: true},
	{name: "another outbox in the publication", sql: "CREATE TABLE other (LIKE outbox); ALTER PUBLICATION outbox_relay ADD TABLE other",
		check: "postgresql.table", level: check.Warning, message: "includes public.other, which has the columns of an outbox"},
	{name: "row filter", sql: "ALTER PUBLICATION outbox_relay SET TABLE outbox WHERE (type = 'x')", check: "postgresql.publication", level: check.Error, code: 2, message: "hides rows", mends: true},
	{name: "column list", sql: "ALTER PUBLICATION outbox_relay SET TABLE outbox (id, aggregatetype, aggregateid)", check: "postgresql.table", level: check.Error, code: 2, message: "column list omits", mends: true},
	{name: "no table", sql: "DROP TABLE outbox", check: "postgresql.table", level: check.Error, code: 2, message: "no table of database"},
	{name: "a table without its schema", sql: "CREATE SCHEMA shop; CREATE TABLE shop.sent (LIKE outbox)",
		options: func(r *rig) { r.config.Replication.Tables.IncludeTables, _ = dbstate.ParseList("Sent") },
		check:   "postgresql.table", level: check.Error, code: 2, message: "write shop.sent"},
	{name: "a view", sql: "ALTER TABLE outbox RENAME TO o; CREATE VIEW outbox AS SELECT * FROM o", check: "postgresql.table", level: check.Error, code: 2, message: "is a view"},
	{name: "column missing", options: func(r *rig) { r.router.EventPayload = "body" }, check: "postgresql.table", level: check.Error, code: 2, message: "body"},
	{name: "column of a wrong type", sql: "ALTER TABLE outbox ALTER aggregatetype TYPE int USING 1", check: "postgresql.table", level: check.Error, code: 2, message: "route.by.field"},
	{name: "an aggregate type of fixed width", sql: "ALTER TABLE outbox ALTER aggregatetype TYPE char(20)", check: "postgresql.table", level: check.Warning, message: "has a fixed width", repair: "-route.topic.regex"},
	{name: "blanks of a fixed width that are cut off", sql: "ALTER TABLE outbox ALTER aggregatetype TYPE char(20)",
		options: func(r *rig) { r.router.RouteTopicRegex = `(?<routedByValue>\S+)\s*` }, check: "postgresql.table", level: check.OK},
	{name: "role without REPLICATION", sql: "ALTER ROLE ROLE NOREPLICATION", check: "postgresql.replication", level: check.Error, code: 2, message: "SQLSTATE 42501", repair: `" REPLICATION`, mends: true},
	{name: "superuser", sql: "ALTER ROLE ROLE SUPERUSER", check: "postgresql.role", level: check.Warning, message: "is a superuser"},
	{name: "slot missing, by a role without SELECT", options: func(r *rig) { r.config.Replication.CreateSlot = false },
		check: "postgresql.slot", level: check.Error, code: 3, message: "no permission to read", repair: "GRANT SELECT"},
	{name: "slot missing", sql: "GRANT SELECT ON outbox TO ROLE", options: func(r *rig) { r.config.Replication.CreateSlot = false },
		check: "postgresql.slot", level: check.Error, code: 3, message: "does not exist", repair: "-snapshot.mode when_needed"},
	{name: "slot to be made", check: "postgresql.slot", level: check.OK, message: "the relay would create it"},
	{name: "slot of another plugin", sql: "SELECT pg_create_logical_replication_slot('SLOT', 'test_decoding')", check: "postgresql.slot", level: check.Error, code: 2, message: `"test_decoding", not pgoutput; choose another with -slot.name`},
	{name: "slot that is ready", sql: "SELECT pg_create_logical_replication_slot('SLOT', 'pgoutput')", check: "postgresql.slot", level: check.OK, message: "is confirmed to"},
	{name: "publication made again behind the slot", sql: "SELECT pg_create_logical_replication_slot('SLOT', 'pgoutput'); DROP PUBLICATION outbox_relay; CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert')",
		check: "postgresql.publication", level: check.Warning, message: "dropped and recreated"},
	{name: "an unlogged partition", sql: "DROP TABLE outbox; CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, type text, payload jsonb) PARTITION BY LIST (type); " +
		"CREATE UNLOGGED TABLE part PARTITION OF outbox DEFAULT; ALTER PUBLICATION outbox_relay ADD TABLE outbox; ALTER PUBLICATION outbox_relay SET (publish_via_partition_root = true)",
		check: "postgresql.table", level: check.Error, code: 2, message: "part of the outbox public.outbox is unlogged", mends: true},
	{name: "snapshot that may not read", options: func(r *rig) { r.config.Replication.Snapshot = start.Initial }, check: "postgresql.snapshot", level: check.Error, code: 2, message: "no permission to read", mends: true},
	{name: "snapshot under row-level security", sql: "GRANT SELECT ON outbox TO ROLE; ALTER TABLE outbox ENABLE ROW LEVEL SECURITY",
		options: func(r *rig) { r.config.Replication.Snapshot = start.Initial }, check: "postgresql.snapshot", level: check.Error, code: 2, message: "row-level security", mends: true},
	{name: "snapshot that was not finished", sql: "SELECT pg_create_logical_replication_slot('SLOT_snapshot', 'pgoutput')", check: "postgresql.slot", level: check.Error, code: 2, message: "was not finished", repair: "-snapshot.mode initial"},
	{name: "publication for all tables, without superuser", sql: "DROP PUBLICATION outbox_relay; ALTER TABLE outbox OWNER TO ROLE; GRANT CREATE ON DATABASE DB TO ROLE",
		options: func(r *rig) { r.config.Replication.Autocreate = start.AllTables }, check: "postgresql.publication", level: check.Error, code: 2, message: "requires a superuser", mends: true},
	{name: "empty publication, by a role that does not own the table", sql: "DROP PUBLICATION outbox_relay; GRANT CREATE ON DATABASE DB TO ROLE",
		options: func(r *rig) { r.config.Replication.Autocreate = start.NoTables }, check: "postgresql.publication", level: check.OK, message: "the relay would create it"},
	{name: "slot of a connector that was taken over, by a role without SELECT", sql: "SELECT pg_create_logical_replication_slot('SLOT', 'pgoutput')",
		options: func(r *rig) { r.config.Replication.Snapshot = start.Initial }, check: "postgresql.slot", level: check.OK, message: "is confirmed to"},
	{name: "a copy of the table, which the pattern catches", sql: "SELECT pg_create_logical_replication_slot('SLOT', 'pgoutput'); CREATE TABLE outbox_backup AS TABLE outbox",
		options: func(r *rig) { r.tables("public.outbox.*") }, check: "postgresql.publication", level: check.Warning, message: "does not include public.outbox_backup"},
	{name: "one of two partitions", sql: "DROP TABLE outbox; CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, type text, payload jsonb) PARTITION BY HASH (aggregateid); " +
		"CREATE TABLE outbox_0 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 0); CREATE TABLE outbox_1 PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 1); ALTER PUBLICATION outbox_relay ADD TABLE outbox_0",
		options: func(r *rig) { r.tables("public.outbox_0") }, check: "postgresql.table", level: check.OK, message: "public.outbox_0 has the columns"},
	{name: "failover slot on an old server", options: func(r *rig) { r.config.Replication.Failover = true }, check: "postgresql.version", level: check.Warning, message: "slot.failover"},
}

func (b *broken) before(r *rig) bool {
	major := r.db.Server.Major()
	switch b.name {
	case "row filter", "column list":
		return major < 15
	case "failover slot on an old server":
		return major >= 17
	}
	return false
}

func TestBrokenDatabases(t *testing.T) {
	t.Parallel()
	for _, b := range brokenDatabases {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, nil)
			if b.before(r) {
				t.Skipf("PostgreSQL %d has no such state", r.db.Server.Major())
			}
			if b.options != nil {
				b.options(r)
			}
			names := strings.NewReplacer("ROLE ROLE", "ROLE "+r.role, "TO ROLE", "TO "+r.role, "SLOT", r.config.Replication.Slot, "DATABASE DB", "DATABASE "+r.db.Name)
			if b.sql != "" {
				r.db.Exec(t, names.Replace(b.sql))
			}
			r.judge(t, b)
		})
	}
}

// in looks for what the check has to say.
func (b *broken) in(t *testing.T, report check.Report) check.Finding {
	t.Helper()
	got := worst(t, report, b.check)
	if got.Level != b.level || got.Code != b.code || !strings.Contains(got.Message, b.message) || !strings.Contains(got.Repair, b.repair) || report.ExitCode != b.code {
		t.Fatalf("got %+v, exit code %d; want %s with code %d about %q, of\n%s", got, report.ExitCode, b.level, b.code, b.message, text(t, report))
	}
	return got
}

// judge runs the check, then what it says to do, then the check again.
func (r *rig) judge(t *testing.T, b broken) {
	t.Helper()
	report := r.run(t)
	got := b.in(t, report)
	r.compare(t, report)
	if !b.mends {
		return
	}
	if got.Repair == "" {
		t.Fatalf("no repair in %+v", got)
	}
	if mode, is := strings.CutPrefix(got.Repair, "-snapshot.mode "); is {
		r.config.Replication.Snapshot = start.SnapshotMode(mode)
		r.db.Exec(t, "GRANT SELECT ON outbox TO "+r.role)
	} else {
		r.db.Exec(t, got.Repair)
	}
	switch {
	case strings.HasPrefix(got.Then, "restart the server"):
		r.restart(t)
	case strings.HasPrefix(got.Then, "SELECT "):
		r.db.Exec(t, got.Then)
	}
	report = r.run(t)
	if report.ExitCode != 0 {
		t.Errorf("after %s:\n%s", got.Repair, text(t, report))
	}
	r.compare(t, report)
}

// compare starts what was checked, and wants the end that the check has told.
func (r *rig) compare(t *testing.T, report check.Report) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	code := 0
	session, err := start.Open(ctx, r.config.Replication, &start.Memory{}, quiet{})
	if err == nil {
		session.Close()
	} else {
		code = daemon.Code(err)
	}
	if code != report.ExitCode {
		t.Errorf("a start ends with %d (%v), and the check said %d:\n%s", code, err, report.ExitCode, text(t, report))
	}
}

// quiet is a Reporter that hears what every first start may tell.
type quiet struct{ start.Reporter }

func (quiet) Caution(error)                {}
func (quiet) Unchecked(pglogrepl.LSN)      {}
func (quiet) MayLead(context.Context) bool { return true }

func (quiet) SlotCreated(string, pglogrepl.LSN, int64) {}

func (quiet) OrdinarySlot(string, string) {}

func (quiet) WaitingForSlot(string, int32, string) {}

func (quiet) SnapshotBegins(string, pglogrepl.LSN, bool) {}

func (quiet) WaitingForTransaction(int32, string, string, time.Duration) {}

// tables sets table.include.list.
func (r *rig) tables(list string) {
	tables, err := dbstate.ParseList(list)
	if err != nil {
		panic(err)
	}
	r.config.Replication.Tables.IncludeTables = tables
}

// A check of a relay that could start leaves everything as it was.
func TestNothingIsMadeOrMoved(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.db.Exec(t, "SELECT pg_create_logical_replication_slot('"+r.config.Replication.Slot+"', 'pgoutput')")
	r.db.Exec(t, "INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', '1', 'Created', '{}')")
	r.config.Kafka.TopicCreation.Enable = true
	before := r.state(t)
	report := r.run(t)
	if after := r.state(t); after != before || report.ExitCode != 0 {
		t.Errorf("exit code %d, and what was\n%s\nis\n%s\n%s", report.ExitCode, before, after, text(t, report))
	}
}

// Everything that is wrong is told in one go, from both sides.
func TestAllProblemsInOneGo(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.execEach(t, "ALTER PUBLICATION outbox_relay SET (publish = 'delete'); ALTER ROLE "+r.role+" NOREPLICATION; SELECT pg_create_logical_replication_slot('"+r.config.Replication.Slot+"', 'test_decoding')")
	r.router.EventPayload = "body"
	r.router.RouteTopicReplacement = "missing"
	report := r.run(t)
	for _, name := range []string{"postgresql.publication", "postgresql.replication", "postgresql.slot"} {
		if f := worst(t, report, name); f.Level != check.Error || f.Code != 2 {
			t.Errorf("got %+v", f)
		}
	}
	if f := worst(t, report, "kafka.topic missing"); f.Level != check.Error {
		t.Errorf("got %+v", f)
	}
	if f := worst(t, report, "postgresql.table"); f.Level != check.Error || !strings.Contains(f.Message, "body") {
		t.Errorf("got %+v", f)
	}
	if report.ExitCode != 2 {
		t.Errorf("exit code %d", report.ExitCode)
	}
}
