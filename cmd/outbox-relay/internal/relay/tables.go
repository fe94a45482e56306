package relay

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// target is an outbox table with the plan for its rows. The router sees it
// without the columns of column.exclude.list.
type target struct {
	rel  *schema.Relation // as the router sees it
	plan *router.Plan     // nil for an unlisted table
	keep []int            // positions of its columns in the table; nil for all

	idAt, keyAt int // columns as the router sees them

	labels []labels // of its enums

	row, old, filled []schema.Datum // reused from row to row

	passed bool // an unlisted table's rows were told to be no events
}

// newTarget leaves the excluded columns out of a table.
func newTarget(rel *schema.Relation, exclude replication.List) *target {
	if exclude.Empty() {
		return &target{rel: rel}
	}
	reduced := *rel
	reduced.Columns = nil
	t := &target{rel: &reduced, keep: []int{}}
	for i := range rel.Columns {
		if !exclude.Match(rel.String() + "." + rel.Columns[i].Name) {
			reduced.Columns = append(reduced.Columns, rel.Columns[i])
			t.keep = append(t.keep, i)
		}
	}
	return t
}

// view is a row of the table as the router sees it, in the memory of into if it
// has to be a copy.
func (t *target) view(values []schema.Datum, into *[]schema.Datum) []schema.Datum {
	if t.keep == nil {
		return values
	}
	kept := (*into)[:0]
	for _, i := range t.keep {
		kept = append(kept, values[i])
	}
	*into = kept
	return kept
}

// rekeyed reports whether an UPDATE changed the row's key, for all that the
// table's replica identity shows of the old one.
func rekeyed(rel *schema.Relation, before []schema.Datum, full bool, values []schema.Datum) bool {
	if before == nil {
		return false
	}
	for _, i := range rel.PrimaryKey() {
		shown := full || rel.Columns[i].Key
		if shown && values[i].Kind != schema.Unchanged && !same(before[i], values[i]) {
			return true
		}
	}
	return false
}

func same(a, b schema.Datum) bool { return a.Kind == b.Kind && bytes.Equal(a.Bytes, b.Bytes) }

// complete puts into a row what the server did not send, because it is stored
// apart and did not change: the old row's value if that was sent, otherwise
// Debezium's placeholder. What there is no placeholder for stays as it is, for
// the router to refuse.
func (t *target) complete(rel *schema.Relation, before, values []schema.Datum, placeholder []byte) []schema.Datum {
	t.filled = append(t.filled[:0], values...)
	for i := range t.filled {
		d := &t.filled[i]
		switch {
		case d.Kind != schema.Unchanged:
		case before[i].Kind == schema.Text:
			*d = before[i]
		default:
			if text, ok := rel.Columns[i].Unavailable(placeholder); ok {
				*d = schema.Datum{Kind: schema.Text, Bytes: text}
			}
		}
	}
	return t.filled
}

// labels are the values of an enum that its column's schema lists. PostgreSQL does not
// announce a table again when ALTER TYPE … ADD VALUE gives its enum another one: the
// first row that uses it tells.
type labels struct {
	column int // of the table
	known  []string
}

// enumLabels finds the columns of enums, also behind a domain.
func enumLabels(rel *schema.Relation) (all []labels) {
	for i := range rel.Columns {
		t := rel.Columns[i].Type
		for t != nil && t.Base != nil {
			t = t.Base.Type
		}
		if t != nil && t.Kind == 'e' {
			all = append(all, labels{i, slices.Clone(t.Labels)})
		}
	}
	return all
}

// outgrown reports whether a row uses a value that was not there when its table was
// described. It does so once for each: a value may have been renamed since.
func (t *target) outgrown(values []schema.Datum) bool {
	found := false
	for i := range t.labels {
		l, v := &t.labels[i], values[t.labels[i].column]
		if v.Kind == schema.Text && !slices.Contains(l.known, string(v.Bytes)) {
			l.known = append(l.known, string(v.Bytes))
			found = true
		}
	}
	return found
}

// tables are those that the source of a session has described.
type tables struct {
	cfg      *Config
	slot     string                       // "" where rows come from the tables, not from the WAL
	ask      func(*schema.Relation) error // completes a description with what the catalog says now
	outboxes *outboxes
	targets  map[*schema.Relation]*target
	last     struct { // the target of the last row: rows come in runs
		rel    *schema.Relation
		target *target
	}
}

// describe takes a table's description, which replaces an older one, and reports whether
// its rows are wanted.
func (t *tables) describe(rel *schema.Relation) (wanted bool, err error) {
	found, err := t.bind(rel)
	if err != nil {
		return false, err
	}
	maps.DeleteFunc(t.targets, func(known *schema.Relation, _ *target) bool { return known.OID == rel.OID })
	if found != nil {
		t.targets[rel] = found
	}
	return found != nil, nil
}

// bind returns the target of a table's rows, or nil if they are not wanted.
func (t *tables) bind(rel *schema.Relation) (*target, error) {
	if !t.cfg.Replication.Tables.Match(rel.Namespace, rel.Name) {
		return t.unlisted(rel), nil
	}
	known := t.outboxes.knows(rel.OID)
	if err := t.ask(rel); err != nil {
		return nil, err
	}
	found := newTarget(rel, t.cfg.ExcludeColumns)
	found.labels = enumLabels(rel)
	var err error
	found.plan, err = t.cfg.Router.Bind(found.rel)
	switch {
	case err != nil && t.slot != "":
		return nil, refuse(replication.Configuration.Problem("table_columns", "%w%s", err, oldShape(t.slot, err)))
	case err != nil && known: // rows are read as the table is then, so they wait until somebody has mended it
		return nil, replication.Configuration.Problem("table_columns", "%w", err)
	case err != nil:
		return nil, refuse(replication.Configuration.Problem("table_columns", "%w", err))
	}
	t.outboxes.note(rel)
	found.idAt, found.keyAt = found.plan.Identity()
	return found, nil
}

// target returns where rows of the table go.
func (t *tables) target(rel *schema.Relation) *target {
	if rel != t.last.rel {
		t.last.rel, t.last.target = rel, t.targets[rel]
	}
	return t.last.target
}

// forRow is target for a row, of a table that is described again if the row has
// outgrown its description.
func (t *tables) forRow(rel *schema.Relation, values []schema.Datum) (*target, error) {
	found := t.target(rel)
	if !found.outgrown(values) {
		return found, nil
	}
	if _, err := t.describe(rel); err != nil {
		return nil, err
	}
	t.last.rel = nil
	found = t.target(rel)
	found.outgrown(values)
	return found, nil
}

// oldShape is the way out for rows that the router cannot take as they were written.
func oldShape(slot string, err error) string {
	if errors.As(err, new(*router.AdditionalMissingError)) {
		return ". Rows come as they were written: for those from before the column was added, start with -table.field.additional.missing ignore until they are relayed"
	}
	return fmt.Sprintf(". Rows come as they were written, so no option helps if it was so only for a while, behind a column list or without a column that is back: "+
		"then drop the slot (SELECT pg_drop_replication_slot('%s')) and start once with -snapshot.mode when_needed, which relays all rows that the table holds", slot)
}

// Routable tells why rows of a table could not be relayed, before one comes.
func (c *Config) Routable(rel *schema.Relation) error {
	_, err := c.Bind(rel)
	return err
}

// Bind makes the plan for a table's rows, as the relay does before the first one.
func (c *Config) Bind(rel *schema.Relation) (*router.Plan, error) {
	return c.Router.Bind(newTarget(rel, c.ExcludeColumns).rel)
}
