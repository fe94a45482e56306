package replication

import (
	"slices"

	"github.com/outbox-relay/outbox-relay/schema"
)

// PostgreSQL announces a table again after each VACUUM or ANALYZE, and the Handler then looks it up. While
// SQL is blocked, that would hold all events. So the Decoder postpones an announcement that repeats the
// previous one, and the Handler keeps its description until queries work again.

// repeats reports whether PostgreSQL has announced both alike. Defaults and constraints may still differ.
func (r *knownRelation) repeats(previous *knownRelation) bool {
	return r.Namespace == previous.Namespace && r.Name == previous.Name && r.ReplicaIdentity == previous.ReplicaIdentity &&
		slices.EqualFunc(r.Columns, previous.Columns, func(a, b schema.Column) bool {
			return a.Name == b.Name && a.TypeOID == b.TypeOID && a.TypeMod == b.TypeMod && a.TypeName == b.TypeName && a.Key == b.Key
		})
}

// showsConstraints is false if the Handler has looked up a copy, as for an inheritance child. Then dependsOnCatalog cannot tell.
func (r *knownRelation) showsConstraints() bool {
	return slices.ContainsFunc(r.Columns, func(c schema.Column) bool { return c.NotNull })
}

// dependsOnCatalog reports whether an outdated description could reject a NULL of the row, or give it a schema with an old default.
func (r *knownRelation) dependsOnCatalog(values []schema.Datum) bool {
	for i, value := range values {
		if col := &r.Columns[i]; value.Kind == schema.Null && (col.NotNull || col.Default != nil) {
			return true
		}
	}
	return false
}

// postpone reports whether the announcement is kept for later.
func (d *Decoder) postpone(rel *knownRelation) bool {
	previous := d.relations[rel.OID]
	if !d.sqlBlocked || previous == nil || !previous.showsConstraints() || !rel.repeats(previous) {
		return false
	}
	previous.postponed = rel
	return true
}

// catchUp passes on the postponed announcement of the current row's table, unless it can wait longer. It returns the relation to use.
func (d *Decoder) catchUp(rel *knownRelation, h Handler) (*knownRelation, error) {
	if rel.postponed == nil || d.sqlBlocked && !rel.dependsOnCatalog(d.values) {
		return rel, nil
	}
	return rel.postponed, d.announce(rel.postponed, h)
}
