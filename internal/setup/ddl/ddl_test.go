package ddl_test

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
)

var outbox = dbstate.Name{Schema: "public", Table: "outbox"}

func newSetup() *ddl.Setup {
	return &ddl.Setup{
		Name:        "relay",
		Publication: "events",
		Progress:    dbstate.Name{Schema: "public", Table: "outbox_relay"},
		Position:    "position",
		Tables:      []string{"public.outbox"},
		Role:        "relay",
		Recover:     true,
	}
}

func TestLayout(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		layout ddl.Layout
		want   []string
		index  bool
	}{
		"default":           {want: []string{`"payload" jsonb,`, `"created_at" timestamptz`, `IN ('object', 'null')`}, index: true},
		"bytes":             {ddl.Layout{BinaryKey: true, BinaryPayload: true}, []string{`"aggregateid" bytea NOT NULL`, `"payload" bytea`}, true},
		"event time":        {ddl.Layout{Timestamp: "created_at"}, []string{`"created_at" timestamp NOT NULL`}, true},
		"id is position":    {ddl.Layout{ID: "position"}, []string{`"position" bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY`}, false},
		"position as extra": {ddl.Layout{Texts: []string{"position", "type"}}, []string{`"position" bigint GENERATED`, `"type" varchar`}, true},
		"further columns": {
			ddl.Layout{Integers: []string{"", "part"}, Texts: []string{"tenant", "sequence"}},
			[]string{`"part" integer`, `"tenant" text`, `"sequence" bigint`}, true,
		},
	}
	for name, tt := range tests {
		statements := newSetup().CreateOutbox(outbox, tt.layout, "")
		sql := strings.Join(strings.Fields(statements[0]), " ")
		for _, want := range tt.want {
			if !strings.Contains(sql, want) {
				t.Errorf("%s: %s lacks %s", name, sql, want)
			}
		}
		if indexed := len(statements) == 2; indexed != tt.index {
			t.Errorf("%s: %q", name, statements)
		}
		var names []string
		for _, column := range newSetup().Relation(outbox, tt.layout).Columns {
			if slices.Contains(names, column.Name) || !strings.Contains(statements[0], "\n    "+pgsession.Quote(column.Name)) {
				t.Errorf("%s: column %q is repeated, or not in %s", name, column.Name, sql)
			}
			names = append(names, column.Name)
		}
	}
}

func TestSequenceNamesFitAndDiffer(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, table := range []string{"outbox", strings.Repeat("x", 62) + "a", strings.Repeat("x", 62) + "b", "x" + strings.Repeat("é", 31)} {
		name, err := dbstate.ParseName(newSetup().SequenceName(dbstate.Name{Schema: "public", Table: table}))
		if err != nil || len(name.Table) > ddl.MaxNameBytes || !utf8.ValidString(name.Table) || seen[name.Table] {
			t.Errorf("%s: got %q, %v", table, name.Table, err)
		}
		seen[name.Table] = true
	}
	if !seen["outbox_position_seq"] {
		t.Errorf("an ordinary table does not get PostgreSQL's own name: %v", seen)
	}
}

func TestForMigrationTools(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]string{
		"SELECT 1":  "SELECT 1;",
		"SELECT 1;": "SELECT 1;",
		"SELECT\n1": "SELECT\n1;",
		"DO $$\nBEGIN\n    A; -- a comment\nEND\n$$;": "-- +goose StatementBegin\nDO $$\nBEGIN\n    A; -- a comment\nEND\n$$;\n-- +goose StatementEnd",
	} {
		if got := ddl.ForMigrationTools(statement); got != want {
			t.Errorf("%q: got %q, want %q", statement, got, want)
		}
	}
}

// A statement that waits for a table lock makes the application's inserts wait behind it.
func TestScriptsBoundEachWaitForALock(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*ddl.Setup){
		func(*ddl.Setup) {},
		func(s *ddl.Setup) { s.Partitioned = true },
		func(s *ddl.Setup) { s.Adopt, s.Recover = true, false },
		func(s *ddl.Setup) { s.Tables = []string{"a.outbox", "b.outbox"} },
	} {
		s := newSetup()
		change(s)
		statements, err := s.SQL()
		if err != nil {
			t.Fatal(err)
		}
		for _, sql := range append(statements, s.Track(outbox, ddl.Start{FirstIf: ddl.Never}), s.IndexParent(outbox)) {
			before, _, _ := strings.Cut(sql, "SET LOCAL lock_timeout = '2s'")
			for _, locks := range []string{"ALTER TABLE", "LOCK TABLE", "CREATE INDEX ON"} {
				if strings.Contains(before, locks) {
					t.Errorf("%s has no lock timeout in:\n%s", locks, sql)
				}
			}
		}
	}
}

func TestNamesStayText(t *testing.T) {
	t.Parallel()
	s := newSetup()
	s.Position, s.Publication = "$name", "$tables"
	odd := dbstate.Name{Schema: "public", Table: "it's $setup$"}
	for sql, literal := range map[string]string{
		s.Track(odd, ddl.Start{FirstIf: ddl.Never}):                               "'$name'",
		s.CreateOrExtendPublication(ddl.Publication{Tables: []dbstate.Name{odd}}): "'$tables'",
	} {
		if !strings.HasPrefix(sql, "DO $_setup$") || !strings.Contains(sql, `'"public"."it''s $setup$"'`) || !strings.Contains(sql, literal) {
			t.Errorf("a name was taken for code:\n%s", sql)
		}
	}
}

func TestPublicationNeverBreaksUpdates(t *testing.T) {
	t.Parallel()
	for keyless, want := range map[bool]string{false: "'insert, update'", true: "'insert'"} {
		if sql := newSetup().CreatePublication(ddl.Publication{Updates: true, Keyless: keyless}); !strings.Contains(sql, "publish = "+want) {
			t.Errorf("got %s, want %s", sql, want)
		}
	}
}

func TestOnlyName(t *testing.T) {
	t.Parallel()
	for expression, want := range map[string]string{
		"public.outbox": "public.outbox", `app\.out\$box`: "app.out$box", "outbox": "", "tenant_.*[.]outbox": "", "public.(a|b)": "",
	} {
		if name, err := ddl.OnlyName(expression); (err == nil) != (want != "") || err == nil && name.String() != want {
			t.Errorf("%s: got %s, %v, want %q", expression, name, err, want)
		}
	}
}

func TestNameOfTheProgressTableIsNoComment(t *testing.T) {
	t.Parallel()
	s := newSetup()
	s.Progress.Table = "two  spaces; -- and\na line"
	if sql := s.CreateProgress(); !strings.HasPrefix(sql, "CREATE TABLE IF NOT EXISTS "+s.Progress.SQL()+" (\n") {
		t.Errorf("the name has changed:\n%s", sql)
	}
}
