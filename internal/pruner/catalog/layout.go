package catalog

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// Layout says where a table's rows are stored at one moment.
type Layout struct {
	// Leaves are the relations that hold its rows, by OID: its members (package outboxtable), except those that are partitioned.
	Leaves map[uint32]proof.Leaf

	name      dbstate.Name // zero if the table no longer exists
	schema    uint32
	partition bool
	version   string // of its rows in pg_class and pg_namespace
	leafNames map[uint32]dbstate.Name
	children  []child // by inheritance
	unlogged  error
}

// child is an inheritance child. Unlike a partition, it is published only in its own right.
type child struct {
	Relation
	schema uint32
}

// layoutSQL walks down from each table to its members, like dbstate.MembersSQL, and records the catalog rows on the way.
//
// A relation has been a partition since its creation if an inherited column's row in pg_attribute comes from the
// command that wrote the system columns: ATTACH and DETACH rewrite the former, and nothing rewrites the latter.
// Rows with an xmax are not trusted, because their cmin is overwritten. The leaf must also have its first
// file node, name and schema.
var layoutSQL = `WITH RECURSIVE down(root, rel, print, ground, born) AS (
		SELECT root, root, '', '', true FROM unnest($1::oid[]) root
	UNION ALL
		SELECT down.root, c.oid, i.inhparent || '/' || i.xmin::text || ' ' || down.print, 'c' || c.xmin::text || '/' || n.xmin::text || ' ' || down.ground,
			down.born AND i.xmin = a.xmin AND i.xmax::text = '0' AND a.xmax::text = '0' AND i.cmin::text::int8 > a.cmin::text::int8
				AND EXISTS (SELECT FROM pg_catalog.pg_attribute u WHERE u.attrelid = c.oid AND u.attnum > 0 AND u.attinhcount = 1
					AND NOT u.attislocal AND u.xmin = a.xmin AND u.cmin = a.cmin AND u.xmax::text = '0')
		FROM down JOIN pg_catalog.pg_inherits i ON i.inhparent = down.rel AND NOT i.inhdetachpending
		JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid AND c.relpersistence <> 't' JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attname = 'tableoid'
	)
	SELECT down.root, c.oid, n.nspname::text, c.relname::text, n.oid, c.relispartition, c.xmin::text || '/' || n.xmin::text,
		c.relkind::text || c.relpersistence::text, down.print, down.ground, coalesce(pg_catalog.pg_relation_filenode(c.oid), 0),
		CASE WHEN down.born AND c.oid <> down.root AND c.xmin = a.xmin AND ` + dbstate.AgeSQL("n.xmin") + ` >= ` + dbstate.AgeSQL("a.xmin") + `
			AND pg_catalog.pg_relation_filenode(c.oid) = c.oid THEN a.xmin::text::int8 ELSE 0 END
	FROM down JOIN pg_catalog.pg_class c ON c.oid = down.rel JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attname = 'tableoid'
	ORDER BY c.oid, down.print`

// ReadLayouts returns a layout for each table, by OID.
func ReadLayouts(ctx context.Context, conn *pgx.Conn, tables []uint32) (map[uint32]*Layout, error) {
	layouts := make(map[uint32]*Layout, len(tables))
	for _, oid := range tables {
		layouts[oid] = &Layout{Leaves: map[uint32]proof.Leaf{}, leafNames: map[uint32]dbstate.Name{}}
	}
	var root, oid uint32
	var row Layout
	var kind string
	var leaf proof.Leaf
	err := pgsession.EachRow(ctx, conn, []any{
		&root, &oid, &row.name.Schema, &row.name.Table, &row.schema, &row.partition, &row.version,
		&kind, &leaf.Print, &leaf.Ground, &leaf.Node, &leaf.Creator,
	}, func() error {
		l := layouts[root]
		if oid == root {
			l.name, l.schema, l.partition, l.version = row.name, row.schema, row.partition, row.version
		} else if !row.partition {
			l.children = append(l.children, child{Relation{row.name, oid}, row.schema})
		}
		if kind[0] == 'p' {
			return nil
		}
		if l.unlogged == nil {
			l.unlogged = checkLogged(row.name, kind)
		}
		leaf.Print += fmt.Sprint("node ", leaf.Node)
		l.Leaves[oid], l.leafNames[oid] = leaf, row.name
		return nil
	}, layoutSQL, tables)
	if err != nil {
		return nil, fmt.Errorf("look up the partitions: %w", err)
	}
	return layouts, nil
}

// Check fails if the table has changed its name, by which relays select it, or if some of its rows do not go through the WAL.
func (l *Layout) Check(t *Table) error {
	if l.name != t.Name {
		return errclass.Transient.Problem("changed", "table %s was dropped or renamed during the pass", t.Name)
	}
	return l.unlogged
}

// checkLogged refuses a relation whose rows are in no WAL. kind is relkind and relpersistence.
func checkLogged(name dbstate.Name, kind string) error {
	switch kind {
	case "rp":
		return nil
	case "fp":
		return errclass.Configuration.Problem(repair.ReasonTableKind, "%s is a foreign table: its rows are not in this server's WAL and never relayed, so none is deleted; detach it first (ALTER TABLE … DETACH PARTITION)", name)
	case "ru":
		return errclass.Configuration.Problem(repair.ReasonTableKind, "%w", repair.SQL(
			fmt.Errorf("%s is unlogged: its rows are not in the WAL and never relayed, so none is deleted; "+
				"send them with outbox-relay -resend once it is logged", name),
			repair.SetLogged(name.SQL())))
	}
	return errclass.Configuration.Problem(repair.ReasonTableKind, "%s is not a permanent table: its rows are not in the WAL and never relayed, so none is deleted", name)
}
