package dbstate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

func list(t *testing.T, text string) dbstate.List {
	t.Helper()
	l, err := dbstate.ParseList(text)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestFilter(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name                                  string
		include, exclude, schemas, notSchemas string
		schema, table                         string
		want                                  bool
	}{
		{"included", "public.outbox", "", "", "", "public", "outbox", true},
		{"not included", "public.outbox", "", "", "", "public", "orders", false},
		{"not excluded", "", "public.orders", "", "", "public", "outbox", true},
		{"excluded", "", "public.orders", "", "", "public", "orders", false},
		{"schema included", `.*\.outbox`, "", `tenant_\d+`, "", "tenant_7", "outbox", true},
		{"schema not included", `.*\.outbox`, "", `tenant_\d+`, "", "public", "outbox", false},
		{"schema excluded", `.*\.outbox`, "", "", "archive", "archive", "outbox", false},
		{"schema not excluded", `.*\.outbox`, "", "", "archive", "public", "outbox", true},
		{"both levels must agree", "", "public.orders", "public", "", "public", "orders", false},
		{"everything, less one", ".*", "public.orders", "", "", "public", "orders", false},
		{"PostgreSQL's own", ".*", "", "", "", "pg_catalog", "pg_class", false},
		{"another session's temporary table", ".*", "", "", "", "pg_temp_3", "outbox", false},
		{"PostGIS's own", ".*", "", "", "", "public", "spatial_ref_sys", false},
	}
	for _, tt := range tests {
		f := dbstate.Filter{IncludeTables: list(t, tt.include), ExcludeTables: list(t, tt.exclude), IncludeSchemas: list(t, tt.schemas), ExcludeSchemas: list(t, tt.notSchemas)}
		if err := f.Validate(); err != nil {
			t.Errorf("%s: %v", tt.name, err)
		}
		if got := f.Match(tt.schema, tt.table); got != tt.want {
			t.Errorf("%s: (%s) matches %s.%s: %t, want %t", tt.name, f, tt.schema, tt.table, got, tt.want)
		}
	}
}

func TestFilterRefusesContradictions(t *testing.T) {
	t.Parallel()
	tests := []struct {
		filter dbstate.Filter
		want   string
	}{
		{dbstate.Filter{}, "table.include.list is empty"},
		{dbstate.Filter{IncludeTables: list(t, "a.b"), ExcludeTables: list(t, "a.c")}, "table.include.list and table.exclude.list"},
		{dbstate.Filter{IncludeSchemas: list(t, "a"), ExcludeSchemas: list(t, "b")}, "schema.include.list and schema.exclude.list"},
	}
	for _, tt := range tests {
		if err := tt.filter.Validate(); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("(%s): got %v, want an error about %q", tt.filter, err, tt.want)
		}
	}
}

func TestList(t *testing.T) {
	t.Parallel()
	tests := []struct {
		list, name string
		want       bool
	}{
		{"public.outbox", "public.outbox", true},
		{"public.outbox", "public.Outbox", true}, // Debezium ignores the case
		{"public.outbox", "public.outbox2", false},
		{"public.outbox", "other_public.outbox", false},
		{"public.outbox", "publicX.outbox", false},
		{`public\.outbox, billing\.(out|in)box`, "billing.inbox", true},
		{`.*\.outbox`, "any.outbox", true},
		{`public\.a\,b`, "public.a,b", true},
		{"public.outbox,", "public.outbox", true},
		{"public.o|x", "x.y", false}, // the whole expression is anchored
		{`(?!public\.).*\.outbox`, "tenant.outbox", true},
		{`(?!public\.).*\.outbox`, "public.outbox", false},
		{`(\w)\1\.outbox`, "aa.outbox", true},
		{`a\\,b`, "b", true},                       // the backslash is escaped, so the comma separates
		{"public.STRASSE", "public.straße", false}, // only ASCII folds
	}
	for _, tt := range tests {
		l, err := dbstate.ParseList(tt.list)
		if err != nil {
			t.Errorf("%q: %v", tt.list, err)
			continue
		}
		if got := l.Match(tt.name); got != tt.want {
			t.Errorf("%q matches %s: %t, want %t", tt.list, tt.name, got, tt.want)
		}
	}
}

func TestListRefuses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"public.outbox,a(b": `"a(b"`, `a,b\`: "backslash"} {
		if _, err := dbstate.ParseList(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %s", text, err, want)
		}
	}
	empty, err := dbstate.ParseList(" , ")
	if err != nil || !empty.Empty() {
		t.Errorf("got %v, %v, want an empty list", empty, err)
	}
}

// A list that gave up would skip events without a word. A machine that stands still makes any pattern slow.
func TestSlowPatternStillMatches(t *testing.T) {
	t.Parallel()
	list, err := dbstate.ParseList(`(?=a)(a|aa)+b|a*`)
	if err != nil {
		t.Fatal(err)
	}
	for name, took := "a", time.Duration(0); took < 1300*time.Millisecond; name += "a" {
		began := time.Now()
		if !list.Match(name) {
			t.Fatalf("no match for %s after %s", name, time.Since(began))
		}
		took = time.Since(began)
	}
}

func TestParseName(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]dbstate.Name{
		"outbox": {Schema: "public", Table: "outbox"}, "shop.outbox": {Schema: "shop", Table: "outbox"},
		` shop.Outbox `: {Schema: "shop", Table: "Outbox"}, `"a.b".c`: {Schema: "a.b", Table: "c"}, `a."b.c"`: {Schema: "a", Table: "b.c"},
		"": {}, ".": {}, "a.": {}, ".a": {}, "a.b.c": {}, `"a`: {}, `"a"b`: {}, `""`: {},
	} {
		got, err := dbstate.ParseName(text)
		if got != want || (err != nil) != (want == dbstate.Name{}) {
			t.Errorf("%q: %v, %v, want %v", text, got, err, want)
		}
	}
}
