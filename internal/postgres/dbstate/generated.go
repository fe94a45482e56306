package dbstate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/schema"
)

// Omits reports that a column is generated, and that the stream lacks it. Rows that are read from the table must lack it too.
func (e Entry) Omits(a Attribute) bool { return a.Generated && !e.Carries(a) }

// Omitted are the generated columns of a table that the relay does not read.
type Omitted []schema.Column

// Omit records a column that an Entry omits.
func (l *Layout) Omit(a Attribute) { l.omitted = append(l.omitted, a.Column) }

// Omitted returns the columns that Omit has recorded.
func (l Layout) Omitted() Omitted { return l.omitted }

// Explain corrects mismatch, which is routable's error for rel. The router sees only rel, so it calls an omitted column absent.
func (o Omitted) Explain(mismatch error, rel *schema.Relation, routable func(*schema.Relation) error) error {
	if mismatch == nil || len(o) == 0 || routable == nil {
		return mismatch
	}
	routableWith := func(columns Omitted) error {
		wider := *rel
		wider.Columns = slices.Concat(rel.Columns, columns)
		return routable(&wider)
	}
	if err := routableWith(o); err != nil { // another mistake comes first
		return err
	}
	var causes []string
	for i, column := range o {
		if routableWith(slices.Concat(o[:i], o[i+1:])) != nil {
			causes = append(causes, fmt.Sprintf("%q is a generated column", column.Name))
		}
	}
	if causes == nil {
		return mismatch
	}
	return &generatedError{table: rel.String(), causes: causes, mismatch: mismatch}
}

// generatedError replaces the text of the router's error, and keeps its type.
type generatedError struct {
	table    string
	causes   []string
	mismatch error
}

func (e *generatedError) Error() string {
	return fmt.Sprintf("table %s: %s; the relay reads such a column only in replication mode, if the publication includes it "+
		"(PostgreSQL 18 or later); name an ordinary column instead, or see docs/outbox-table.md#a-table-with-other-columns",
		e.table, strings.Join(e.causes, ", and "))
}

func (e *generatedError) Unwrap() error { return e.mismatch }
