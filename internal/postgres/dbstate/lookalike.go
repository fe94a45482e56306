package dbstate

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// RankedTablesSQL selects the oid, schema, name and likelihood of every table outside the system schemas.
// The progress, pruner and sequence tables are recognized by their columns.
const RankedTablesSQL = `SELECT c.oid, n.nspname::text AS schema, c.relname::text AS name, CASE
            WHEN columns ~ '\mgap_lo\M|^name state updated_at$|^aggregatetype aggregateid last$' THEN 0
            WHEN c.relname ~* 'outbox' OR columns ~* 'aggregate' AND columns ~* 'payload' THEN 2
            WHEN c.relname ~* 'event|messag|publish|watermill' AND columns ~* 'payload|content|body|data|serialized' THEN 1
            ELSE 0 END AS likelihood
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace,
            LATERAL (SELECT string_agg(attname, ' ' ORDER BY attnum) AS columns
                FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0) a
        WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^(pg_|information_schema$)'`

// Likelihood is how much a table's name and columns resemble an outbox.
type Likelihood int

// The values that RankedTablesSQL returns.
const (
	Unlikely Likelihood = iota
	Possible
	Likely
)

// RankedTable is a row of RankedTablesSQL.
type RankedTable struct {
	Name
	OID        uint32
	Likelihood Likelihood
}

// RankTables returns all tables, the most likely outboxes first. The result feeds suggestions and
// error messages, and never selects a table for relaying.
func RankTables(ctx context.Context, conn *pgx.Conn) ([]RankedTable, error) {
	var all []RankedTable
	var t RankedTable
	err := On(conn)(ctx, []any{&t.OID, &t.Schema, &t.Table, &t.Likelihood}, func() error {
		all = append(all, t)
		return nil
	}, RankedTablesSQL+" ORDER BY likelihood DESC, schema, name")
	if err != nil {
		return nil, fmt.Errorf("list the tables: %w", err)
	}
	return all, nil
}

// maxCandidates keeps messages short in a database with many similar tables.
const maxCandidates = 3

// Candidates returns the few best matches from the result of RankTables.
func Candidates(tables []RankedTable) []RankedTable {
	best := slices.Clone(tables[:min(len(tables), maxCandidates)])
	return slices.DeleteFunc(best, func(t RankedTable) bool {
		return t.Likelihood == Unlikely || t.Likelihood < tables[0].Likelihood
	})
}

// Pattern returns the entry of table.include.list that selects a table.
func Pattern(name Name) string {
	return strings.ReplaceAll(regexp.QuoteMeta(name.Schema)+"."+regexp.QuoteMeta(name.Table), ",", `\,`)
}

// SchemaPattern returns the entry of schema.include.list that selects a schema.
func SchemaPattern(schema string) string {
	return strings.ReplaceAll(regexp.QuoteMeta(schema), ",", `\,`)
}

// WithSchema returns the entries of table.include.list for the tables that the list names without their schema. The
// list is matched against schema.table, so "outbox" selects nothing, and advice to create a table would be wrong.
func WithSchema(all []Relation, listMatches func(name string) bool) (entries []string) {
	for _, r := range all {
		if r.IsTable() && !r.Partition && listMatches(r.Table) && !listMatches(r.Schema+"."+r.Table) {
			entries = append(entries, Pattern(r.Name))
		}
	}
	slices.Sort(entries)
	return entries[:min(len(entries), maxCandidates)]
}

// SchemaAdvice completes "no table matches LIST" with a result of WithSchema.
func SchemaAdvice(entries []string) string {
	return ", because a name in " + repair.Option("table.include.list") + " must include the schema; write " + strings.Join(entries, " or ")
}

// OmitsSchema reports whether the list hides the tables of a schema, even if table.include.list names them.
func OmitsSchema(schemas List, schema string) bool {
	return !schemas.Empty() && !schemas.Match(schema)
}

// OtherListsAdvice completes the advice to name a table in table.include.list. It returns "" if that is enough.
func OtherListsAdvice(lists *Filter, name Name) (advice string) {
	if OmitsSchema(lists.IncludeSchemas, name.Schema) {
		advice += ", and add " + SchemaPattern(name.Schema) + " to " + repair.Option("schema.include.list")
	}
	if lists.Excludes(name.Schema, name.Table) {
		advice += ", and keep " + repair.Option("schema.exclude.list") + " and " + repair.Option("table.exclude.list") + " from matching it"
	}
	return advice
}
