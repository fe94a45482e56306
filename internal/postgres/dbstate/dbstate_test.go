package dbstate_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

func exec(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

func describeAll(t *testing.T, conn *pgx.Conn) map[string]*dbstate.Table {
	t.Helper()
	details := dbstate.Details{Position: "n", Cascade: true, Identity: true, Access: true, Columns: true}
	tables, err := dbstate.Outboxes(t.Context(), conn, func(dbstate.Name) bool { return true }, details)
	if err != nil {
		t.Fatal(err)
	}
	byName := map[string]*dbstate.Table{}
	for _, table := range tables {
		byName[table.Table] = table
	}
	return byName
}

func TestPositionLevelsAndRepairs(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	levels := map[string]dbstate.Level{
		"pruning": dbstate.ForPruning, "relay": dbstate.ForRelay, "setup": dbstate.ForSetup,
		"snapshot": dbstate.ForSnapshot, "verify": dbstate.ForVerify,
	}
	tests := map[string]struct {
		sql        string // after CREATE TABLE name
		meets      string
		repairable bool
	}{
		"identity":  {"(n bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY)", "pruning relay setup snapshot verify", true},
		"unindexed": {"(n serial)", "pruning setup snapshot verify", true},
		"cached":    {"(n bigint GENERATED ALWAYS AS IDENTITY (CACHE 20))", "pruning snapshot", true},
		"nullable":  {"(n serial); ALTER TABLE nullable ALTER n DROP NOT NULL", "pruning snapshot verify", true},
		"borrowed":  {"(n serial); CREATE SEQUENCE s; ALTER TABLE borrowed ALTER n SET DEFAULT nextval('s')", "pruning snapshot verify", true},
		"wide":      {"(n bigint GENERATED ALWAYS AS IDENTITY (INCREMENT 50))", "pruning snapshot", false},
		"small":     {"(n smallserial)", "pruning snapshot verify", false},
		"manual":    {"(n serial); ALTER TABLE manual ALTER n DROP DEFAULT", "pruning snapshot verify", false},
		"computed":  {"(m int, n int GENERATED ALWAYS AS (m + 1) STORED)", "pruning", false},
		"textual":   {"(n text)", "", false},
		"absent":    {"(m int)", "", false},
	}
	for name, tt := range tests {
		exec(t, conn, "CREATE TABLE "+name+" "+tt.sql)
	}
	for name, table := range describeAll(t, conn) {
		met := slices.DeleteFunc(slices.Sorted(maps.Keys(levels)), func(level string) bool { return !table.Position.Meets(levels[level]) })
		if got := strings.Join(met, " "); got != tests[name].meets {
			t.Errorf("%s meets the levels %q, want %q", name, got, tests[name].meets)
		}
		column, err := dbstate.CommonPosition(t.Context(), conn, []uint32{table.OID})
		if err != nil || (column == "n") != slices.Contains(met, "setup") {
			t.Errorf("%s has the candidate %q, but meets %v: %v", name, column, met, err)
		}
		for _, defect := range table.Position.Check(dbstate.ForRelay) {
			if sql := repair.Explain(table.Explain(defect, "postgres")).Repair; sql != "" {
				exec(t, conn, sql)
			}
		}
	}
	for name, table := range describeAll(t, conn) {
		if defects := table.Position.Check(dbstate.ForRelay); (defects == nil) != tests[name].repairable {
			t.Errorf("after its repairs, %s has the defects %v", name, defects)
		}
	}
}

const familySQL = `CREATE SCHEMA other;
	CREATE TABLE plain (n serial PRIMARY KEY, a text DEFAULT 'x', twice int GENERATED ALWAYS AS (n * 2) STORED);
	CREATE TABLE child () INHERITS (plain);
	CREATE UNLOGGED TABLE unlogged (n int);
	CREATE VIEW a_view AS SELECT 1;
	CREATE TABLE root (n serial) PARTITION BY RANGE (n);
	CREATE TABLE other.middle PARTITION OF root FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (n);
	CREATE TABLE leaf PARTITION OF other.middle FOR VALUES FROM (0) TO (5);
	ALTER TABLE leaf ADD FOREIGN KEY (n) REFERENCES plain ON DELETE CASCADE`

// servers returns a database on the default version of PostgreSQL and one on the newest, whose functions lock more.
func servers(t *testing.T) []*pgtest.DB {
	return []*pgtest.DB{pgtest.NewDB(t), pgtest.CreateDB(t, pgtest.SharedSince(t, pgtest.NewestMajor))}
}

func TestDescriptionsWaitForNoLock(t *testing.T) {
	t.Parallel()
	for _, db := range servers(t) {
		conn, locker := db.Connect(t), db.Connect(t)
		exec(t, conn, familySQL+"; CREATE PUBLICATION p FOR TABLE plain, root")
		exec(t, locker, "BEGIN; LOCK TABLE plain, root, unlogged; ALTER SEQUENCE plain_n_seq CACHE 2")
		exec(t, conn, "SET lock_timeout = '1ms'")

		tables := describeAll(t, conn)
		if root := tables["root"]; len(tables) != 3 || len(root.Members) != 2 || root.Cascade.Table.Table != "leaf" {
			t.Errorf("the outboxes are %v, and root is %+v", slices.Collect(maps.Keys(tables)), root)
		}
		oids := []uint32{tables["plain"].OID, tables["root"].OID}
		var defaults []string
		columnsErr := dbstate.EachColumn(t.Context(), dbstate.On(conn), oids, func(a dbstate.Attribute) {
			if a.Name == "a" && a.Default != nil {
				defaults = append(defaults, *a.Default)
			}
		})
		_, publicationErr := dbstate.ReadPublication(t.Context(), conn, "p")
		_, rankErr := dbstate.RankTables(t.Context(), conn)
		_, positionErr := dbstate.CommonPosition(t.Context(), conn, oids)
		if err := errors.Join(columnsErr, publicationErr, rankErr, positionErr); err != nil || !slices.Equal(defaults, []string{"x"}) {
			t.Errorf("the defaults are %q: %v", defaults, err)
		}
	}
}

func TestPublicationAgreesWithPostgreSQL(t *testing.T) {
	t.Parallel()
	scopes := map[string]int{ // and their first version
		"": 14, "FOR ALL TABLES": 14, "FOR TABLE plain": 14, "FOR TABLE ONLY plain": 14, "FOR TABLE root": 14,
		"FOR TABLE other.middle": 14, "FOR TABLE leaf": 14, "FOR TABLE root, leaf": 14,
		"FOR TABLES IN SCHEMA public": 15, "FOR TABLES IN SCHEMA other": 15, "FOR TABLE ONLY plain (n) WHERE (n > 1)": 15,
		"FOR TABLE ONLY plain WHERE (n > 1), TABLES IN SCHEMA public": 15,
		"FOR ALL TABLES EXCEPT (TABLE root)":                          19, "FOR ALL TABLES EXCEPT (TABLE ONLY plain)": 19,
	}
	for _, db := range servers(t) {
		conn := db.Connect(t)
		exec(t, conn, familySQL)
		relations, err := dbstate.Relations(t.Context(), dbstate.On(conn))
		if err != nil {
			t.Fatal(err)
		}
		for scope, since := range scopes {
			for _, viaRoot := range []bool{false, true} {
				if since > db.Server.Major() {
					continue
				}
				create := fmt.Sprintf("CREATE PUBLICATION p %s WITH (publish_via_partition_root = %t)", scope, viaRoot)
				exec(t, conn, "DROP PUBLICATION IF EXISTS p; "+create)
				p, err := dbstate.ReadPublication(t.Context(), conn, "p")
				if err != nil {
					t.Fatal(err)
				}
				var got, want []string
				for _, r := range relations {
					if entry := p.Entry(r); entry.Coverage == dbstate.Published {
						got = append(got, r.String()+entry.Filter)
					}
				}
				err = conn.QueryRow(t.Context(), `SELECT ARRAY(SELECT concat(schemaname, '.', tablename, to_jsonb(t) ->> 'rowfilter')
					FROM pg_publication_tables t ORDER BY schemaname, tablename)`).Scan(&want)
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("PostgreSQL %d, %s: published are %v, want %v: %v", db.Server.Major(), create, got, want, err)
				}
			}
		}
	}
}

func TestLockUnchangedNoticesWhatHidesRows(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	reader, migration := db.Connect(t), db.Connect(t)
	exec(t, migration, familySQL)
	for _, tt := range []struct {
		sql  string
		want error
	}{
		{"INSERT INTO plain DEFAULT VALUES; ALTER TABLE plain ADD b text", nil},
		{"ALTER TABLE plain ADD c float DEFAULT random()", dbstate.ErrRewritten},
		{"TRUNCATE child", dbstate.ErrRewritten},
		{"ALTER TABLE root ADD c float DEFAULT random()", dbstate.ErrRewritten},
		{"ALTER TABLE plain RENAME TO old; CREATE TABLE plain (LIKE old)", dbstate.ErrRewritten},
	} {
		tables := describeAll(t, reader)
		exec(t, reader, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT")
		exec(t, migration, tt.sql)
		err := dbstate.LockUnchanged(t.Context(), reader, []dbstate.Relation{tables["plain"].Relation, tables["root"].Relation})
		if !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", tt.sql, err, tt.want)
		}
		exec(t, reader, "ROLLBACK")
	}
}

func TestSlotState(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	own, other := db.Connect(t), pgtest.NewDB(t).Connect(t)
	check := func(conn *pgx.Conn, want dbstate.SlotState, conflict bool) {
		t.Helper()
		status, err := dbstate.ReadSlot(t.Context(), conn, db.Name)
		if err != nil || status.State != want || (status.Conflict != nil) != conflict {
			t.Errorf("the slot is %+v, want %s: %v", status, want, err)
		}
	}
	check(own, dbstate.SlotMissing, false)
	exec(t, own, "SELECT pg_create_logical_replication_slot('"+db.Name+"', 'pgoutput')")
	check(own, dbstate.SlotUsable, false)
	check(other, dbstate.SlotMissing, true)

	// The statement and the function must agree.
	for columns, slot := range map[string]dbstate.Slot{
		`'reserved', NULL, false, '0/1'::pg_lsn`:          {WALStatus: "reserved", ConfirmedFlushLSN: 1},
		`'lost', NULL, false, '0/1'::pg_lsn`:              {WALStatus: "lost"},
		`'reserved', 'rows_removed', NULL, '0/1'::pg_lsn`: {InvalidationReason: "rows_removed"},
		`'reserved', NULL, true, '0/1'::pg_lsn`:           {Conflicting: true},
		`'reserved', NULL, false, 'FF/0'::pg_lsn`:         {ConfirmedFlushLSN: 0xFF << 32},
	} {
		var lost bool
		err := own.QueryRow(t.Context(), "SELECT "+dbstate.SlotLostSQL+" FROM (VALUES ("+columns+
			")) s (wal_status, invalidation_reason, conflicting, confirmed_flush_lsn)").Scan(&lost)
		if state := slot.State("", 1<<32); err != nil || lost != (state == dbstate.SlotLost) {
			t.Errorf("%s: lost is %t in SQL, but the state is %s: %v", columns, lost, state, err)
		}
	}
}

func TestCheckDeletesAgreesWithPostgreSQL(t *testing.T) {
	t.Parallel()
	for _, db := range servers(t) {
		testCheckDeletes(t, db.Connect(t))
	}
}

func testCheckDeletes(t *testing.T, conn *pgx.Conn) {
	exec(t, conn, familySQL)
	tables := describeAll(t, conn)
	for _, scope := range []string{"FOR ALL TABLES WITH (publish = 'insert')", "FOR TABLE ONLY plain", "FOR TABLE plain", "FOR TABLE root"} {
		exec(t, conn, "DROP PUBLICATION IF EXISTS p; CREATE PUBLICATION p "+scope)
		for _, table := range []*dbstate.Table{tables["plain"], tables["root"]} {
			problems, err := dbstate.CheckDeletes(t.Context(), conn, []uint32{table.OID})
			_, rejected := conn.Exec(t.Context(), "DELETE FROM "+table.SQL())
			if err != nil || (problems[table.OID] == nil) != (rejected == nil) {
				t.Fatalf("%s: the problem of %s is %v, but DELETE returns %v: %v", scope, table.Name, problems, rejected, err)
			}
			if rejected != nil {
				remedy := repair.Explain(problems[table.OID]).Repair
				if strings.Contains(problems[table.OID].Error(), "give it a primary key") {
					remedy = "ALTER TABLE child ADD PRIMARY KEY (n), REPLICA IDENTITY DEFAULT"
				}
				exec(t, conn, remedy+"; DELETE FROM "+table.SQL())
			}
		}
	}
}
