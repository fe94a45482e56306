package start

import (
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// exceptClause is the EXCEPT clause of a publication FOR ALL TABLES.
type exceptClause struct {
	entries      []exceptEntry
	allSequences bool // the publication is also FOR ALL SEQUENCES
}

type exceptEntry struct {
	quotedName string
	outboxes   []uint32 // the outbox tables that lose rows through this entry
}

// findExcepted derives the publication's EXCEPT clause. An entry affects the table itself,
// its partitions, and the tables that it inherits from.
func (f *Facts) findExcepted(all []dbstate.Relation) {
	if f.scope == nil || !f.scope.AllTables {
		return
	}
	f.except.allSequences = f.scope.AllSequences
	for _, r := range all {
		if !f.scope.Entry(r).Named { // FOR ALL TABLES names no other tables
			continue
		}
		entry := exceptEntry{quotedName: r.SQL()}
		for _, t := range f.Tables {
			if t.Chosen && (t.relation.Root() == r.OID || slices.Contains(t.members, r.Name)) {
				entry.outboxes = append(entry.outboxes, t.OID)
			}
		}
		f.except.entries = append(f.except.entries, entry)
	}
}

func (c exceptClause) excludes(t *Table) bool {
	return slices.ContainsFunc(c.entries, func(e exceptEntry) bool { return slices.Contains(e.outboxes, t.OID) })
}

// includeOutboxesSQL removes every outbox table from the clause. The statement replaces
// the publication's whole scope, so it repeats everything else.
func (c exceptClause) includeOutboxesSQL(publication string) string {
	var kept []string
	for _, e := range c.entries {
		if len(e.outboxes) == 0 {
			kept = append(kept, "TABLE ONLY "+e.quotedName)
		}
	}
	sql := "ALTER PUBLICATION " + pgsession.Quote(publication) + " SET ALL TABLES"
	if len(kept) > 0 {
		sql += " EXCEPT (" + strings.Join(kept, ", ") + ")"
	}
	if c.allSequences {
		sql += ", ALL SEQUENCES"
	}
	return sql
}
