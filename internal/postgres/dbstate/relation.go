package dbstate

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Kind is pg_class.relkind.
type Kind string

// The kinds of relations that are tables, or could be mistaken for one.
const (
	Ordinary         Kind = "r"
	Partitioned      Kind = "p"
	View             Kind = "v"
	MaterializedView Kind = "m"
	Foreign          Kind = "f"
)

// Relation is a table, view or foreign table.
type Relation struct {
	Name
	OID       uint32
	Kind      Kind
	Partition bool
	Unlogged  bool

	hasChildren bool      // or had some
	parent      *Relation // of a partition, unless it is being detached
}

// IsTable reports whether it is neither a view nor a foreign table.
func (r Relation) IsTable() bool { return r.Kind == Ordinary || r.Kind == Partitioned }

// Root returns the OID of a partition's topmost partitioned table, or else its own. The relation must come from Relations.
func (r Relation) Root() uint32 {
	if r.parent == nil {
		return r.OID
	}
	return r.parent.Root()
}

func (r *Relation) selectInto(l *selectList) {
	l.add(&r.OID, "c.oid")
	l.add(&r.Schema, "n.nspname::text")
	l.add(&r.Table, "c.relname::text")
	l.add(&r.Kind, "c.relkind::text")
	l.add(&r.Partition, "c.relispartition")
	l.add(&r.Unlogged, "c.relpersistence = 'u'")
	l.add(&r.hasChildren, "c.relhassubclass")
}

const fromRelationsSQL = `FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace `

// Relations lists the relations outside the system's schemas, ordered by name. It omits temporary ones.
func Relations(ctx context.Context, query Query) ([]Relation, error) {
	var all []Relation
	var parents []uint32
	var r Relation
	var parent uint32
	var list selectList
	r.selectInto(&list)
	list.add(&parent, `coalesce(CASE WHEN c.relispartition THEN
		(SELECT inhparent FROM pg_catalog.pg_inherits WHERE inhrelid = c.oid AND NOT inhdetachpending) END, 0::oid)`)
	index := map[uint32]int{}
	err := query(ctx, list.dst, func() error {
		index[r.OID] = len(all)
		all, parents = append(all, r), append(parents, parent)
		return nil
	}, list.sql()+fromRelationsSQL+`WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND c.relpersistence <> 't'
		AND n.nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY 2, 3`)
	if err != nil {
		return nil, fmt.Errorf("list the tables: %w", err)
	}
	linked := slices.Clone(all) // the caller may reorder all
	for i, oid := range parents {
		if at, found := index[oid]; found {
			all[i].parent, linked[i].parent = &linked[at], &linked[at]
		}
	}
	return all, nil
}

// Lookup returns the relation with an OID and its pg_class.relreplident. The error wraps pgx.ErrNoRows if there is none.
func Lookup(ctx context.Context, conn *pgx.Conn, oid uint32) (r Relation, replicaIdentity byte, err error) {
	var list selectList
	r.selectInto(&list)
	list.add(&replicaIdentity, "ascii(c.relreplident::text)")
	if err := conn.QueryRow(ctx, list.sql()+fromRelationsSQL+"WHERE c.oid = $1", oid).Scan(list.dst...); err != nil {
		return r, 0, fmt.Errorf("look up table %d: %w", oid, err)
	}
	return r, replicaIdentity, nil
}

// OIDs returns those of the relations.
func OIDs(relations []Relation) []uint32 {
	oids := make([]uint32, len(relations))
	for i, r := range relations {
		oids[i] = r.OID
	}
	return oids
}
