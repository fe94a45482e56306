package pipeline_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
)

func TestSkipSeveralIDs(t *testing.T) {
	t.Parallel()
	const a, b, c = "a0000000-0000-4000-8000-000000000000", "b0000000-0000-4000-8000-000000000000", "c0000000-0000-4000-8000-000000000000"
	for _, tt := range []struct {
		skip   string
		idType uint32
		ids    []string
		sent   []string
	}{
		{a + "," + c, pgtype.UUIDOID, []string{a, b, c}, []string{b}},
		{"1, 3,", pgtype.Int8OID, []string{"1", "2", "3", "13"}, []string{"2", "13"}},
		{`["1", "3"]`, pgtype.Int4OID, []string{"1", "2", "3"}, []string{"2"}},
		{`["x","y,z"]`, pgtype.TextOID, []string{"x", "y", "z", "y,z"}, []string{"y", "z"}},
		// Each of these is one text id, as it has always been.
		{"1,2", pgtype.TextOID, []string{"1", "1,2", "2"}, []string{"1", "2"}},
		{a + "," + b, pgtype.VarcharOID, []string{a, b, a + "," + b}, []string{a, b}},
		{"[1,2]", pgtype.TextOID, []string{"1", "[1", "[1,2]"}, []string{"1", "[1"}},
		{" x", pgtype.TextOID, []string{"x", " x"}, []string{"x"}},
		{",", pgtype.TextOID, []string{"", ","}, []string{""}},
		{"null", pgtype.TextOID, []string{"", "null"}, []string{""}},
	} {
		f := newFixture(t, pipeline.Origin{}, pipeline.Options{Errors: pipeline.Errors{Skip: pipeline.Skip{ID: tt.skip}}})
		table := *f.table
		table.Columns = slices.Clone(table.Columns)
		table.Columns[0].TypeOID = tt.idType
		_, err := f.Relation(&table)
		must(t, err)
		f.begin(t)
		for _, id := range tt.ids {
			must(t, f.Insert(&table, row(id, "order", "k", "T", "{}")))
		}
		var sent []string
		for _, record := range f.commit(t) {
			sent = append(sent, strings.Trim(string(record.ID()), `"`))
		}
		if !slices.Equal(sent, tt.sent) {
			t.Errorf("skip.id=%s: sent %q, want %q", tt.skip, sent, tt.sent)
		}
	}
}

// Ids can repeat across tables, and a position can be that of another event after a mode switch.
func TestSkipWithAnIDAndAnLSNRequiresBothToMatch(t *testing.T) {
	t.Parallel()
	const commit = 700
	for name, tt := range map[string]struct {
		place pipeline.Place
		sent  []string
	}{
		"its place":                    {pipeline.Place{LSN: commit, Row: 2}, []string{"a"}},
		"another row":                  {pipeline.Place{LSN: commit, Row: 1}, []string{"a", "b"}},
		"a row of another transaction": {pipeline.Place{LSN: commit + 1, Row: 2}, []string{"a", "b"}},
	} {
		f := newFixture(t, pipeline.Origin{}, pipeline.Options{Errors: pipeline.Errors{Skip: pipeline.Skip{Place: tt.place, ID: "b"}}})
		f.lsn = commit - 1
		f.begin(t)
		must(t, f.Insert(f.table, row("a", "order", "k", "T", "{}")))
		must(t, f.Insert(f.table, row("b", "order", "k", "T", "{}")))
		var sent []string
		for _, record := range f.commit(t) {
			sent = append(sent, strings.Trim(string(record.ID()), `"`))
		}
		if !slices.Equal(sent, tt.sent) {
			t.Errorf("%s: sent %q, want %q", name, sent, tt.sent)
		}
	}
}
