package dbstate

import (
	"context"
	"fmt"
	"slices"
)

// OwnTables are the configured names of the tables in which the relay and the pruner keep their state.
// A pattern such as public.outbox_.* matches them, but they are never outboxes.
type OwnTables struct {
	Progress    Name // progress.table
	PrunerState Name // state.table
}

// The columns that identify those tables in every release.
var (
	progressColumns = []string{"name", "outbox", "mode", "fresh", "done"}
	// An outbox may have these columns too, so they count only as a table's first ones.
	prunerStateColumns = []string{"name", "state", "updated_at"}
)

// Includes reports whether a table with these columns, in their order, is the progress table or the pruner's table.
//
// The name alone does not decide. A deployment without a pruner may have an outbox with
// the name of the pruner's table, and leaving it out would lose its events.
func (o *OwnTables) Includes(name Name, columns []string) bool {
	missing := func(column string) bool { return !slices.Contains(columns, column) }
	first := columns[:min(len(columns), len(prunerStateColumns))]
	return (name == o.Progress && !slices.ContainsFunc(progressColumns, missing)) ||
		(name == o.PrunerState && slices.Equal(first, prunerStateColumns))
}

const columnNamesSQL = `SELECT ARRAY(SELECT attname::text FROM pg_catalog.pg_attribute
	WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum) ` +
	fromRelationsSQL + `WHERE n.nspname = $1::name AND c.relname = $2::name`

// Selector returns a function that reports whether the lists select a table as an outbox. It queries
// the catalog only if they match the name of one of the OwnTables.
func (f *Filter) Selector(ctx context.Context, query Query) (func(Name) bool, error) {
	var omitted []Name
	for _, name := range []Name{f.Own.Progress, f.Own.PrunerState} {
		if name == (Name{}) || !f.Match(name.Schema, name.Table) {
			continue
		}
		isOwn := true // a concurrent setup may create a missing table before the caller lists it
		var columns []string
		err := query(ctx, []any{&columns}, func() error {
			isOwn = f.Own.Includes(name, columns)
			return nil
		}, columnNamesSQL, name.Schema, name.Table)
		if err != nil {
			return nil, fmt.Errorf("read the columns of %s: %w", name, err)
		}
		if isOwn {
			omitted = append(omitted, name)
		}
	}
	return func(name Name) bool { return f.Match(name.Schema, name.Table) && !slices.Contains(omitted, name) }, nil
}
