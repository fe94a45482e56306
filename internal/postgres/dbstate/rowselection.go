package dbstate

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/schema"
)

// RowSelection says which rows of a table are read that were there before, and in which
// order: SQL of the operator's. The zero value is all, as they are stored.
type RowSelection struct {
	Where   string // snapshot.where
	OrderBy string // snapshot.order.by

	// Position is table.field.position. It is the default order of tables in which it is a
	// serial or identity column.
	Position string
}

// ByPosition returns the selection sorted by a position column, unless it has an order.
func (s RowSelection) ByPosition(column string) RowSelection {
	if s.OrderBy == "" {
		s.OrderBy = pgsession.Quote(column) + ", tableoid, ctid" // rows that predate the column all have position 0
	}
	return s
}

// SQL is what follows the table's name in a SELECT. more is one more condition, or "".
func (s RowSelection) SQL(more string) string {
	var conditions []string
	for _, c := range []string{s.Where, more} {
		if c != "" {
			conditions = append(conditions, "("+c+"\n)") // the operator's may end in a comment
		}
	}
	out := ""
	if len(conditions) > 0 {
		out = " WHERE " + strings.Join(conditions, " AND ")
	}
	if s.OrderBy != "" {
		out += " ORDER BY " + s.OrderBy
	}
	return out
}

// These are the queries of a snapshot, so that -check tests the same text that the relay runs.
// In each, from is the table as a FROM clause names it.

// RowsSQL selects the chosen rows.
func (s RowSelection) RowsSQL(rel *schema.Relation, from string) string {
	return selectSQL(rel, from) + s.SQL("")
}

// EstimateSQL is RowsSQL without columns. Before a stream's snapshot, its plan gives the number of rows.
func (s RowSelection) EstimateSQL(from string) string {
	return "SELECT FROM " + from + s.SQL("")
}

// OlderRowsSQL selects the chosen rows up to the position at which polling begins.
func (s RowSelection) OlderRowsSQL(rel *schema.Relation, from, position string, done int64) string {
	return selectSQL(rel, from) + s.ByPosition(position).SQL(fmt.Sprintf("%s <= %d", pgsession.Quote(position), done))
}

func selectSQL(rel *schema.Relation, from string) string {
	return "SELECT " + ColumnsSQL(rel) + " FROM " + from
}

// ColumnsSQL names the columns as a SELECT takes them: the stream may have fewer than the table.
func ColumnsSQL(rel *schema.Relation) string {
	names := make([]string, len(rel.Columns))
	for i := range rel.Columns {
		names[i] = pgsession.Quote(rel.Columns[i].Name)
	}
	return strings.Join(names, ", ")
}
