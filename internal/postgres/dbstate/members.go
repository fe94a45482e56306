package dbstate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// The rows of an outbox are those that SELECT FROM its table returns, so queries for rows never use ONLY. They are stored
// in its members: the table itself and its partitions or inheritance children at any depth, whatever their names and
// whether or not they are logged.
//
// A table that the table lists match is an outbox, unless it is a member of another such table.

// MembersSQL returns a subquery with the columns root and member, which has a row for each member
// of each table in roots, an SQL expression of type oid[]. A table is a member of itself.
func MembersSQL(roots string) string {
	return `(WITH RECURSIVE members (root, member) AS (
			SELECT start, start FROM unnest(` + roots + `) start
			UNION SELECT members.root, link.inhrelid FROM members
				JOIN pg_catalog.pg_inherits link ON link.inhparent = members.member AND NOT link.inhdetachpending)
		SELECT root, member FROM members)`
}

// Parent returns the outbox that a table is an inheritance child of, or OID 0. Partitions do not
// count, because a publication decides under which name their rows appear.
func Parent(ctx context.Context, conn *pgx.Conn, isOutbox func(schema, table string) bool, child uint32) (oid uint32, name Name, err error) {
	var ancestor uint32
	var ancestorName Name
	err = On(conn)(ctx, []any{&ancestor, &ancestorName.Schema, &ancestorName.Table}, func() error {
		if isOutbox(ancestorName.Schema, ancestorName.Table) {
			oid, name = ancestor, ancestorName
		}
		return nil
	}, `WITH RECURSIVE ancestors (oid, depth) AS (
			SELECT oid, 0 FROM pg_catalog.pg_class WHERE oid = $1 AND NOT relispartition
			UNION SELECT inhparent, depth + 1 FROM ancestors JOIN pg_catalog.pg_inherits ON inhrelid = ancestors.oid)
		SELECT c.oid, n.nspname::text, c.relname::text
		FROM ancestors JOIN pg_catalog.pg_class c USING (oid) JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		WHERE depth > 0 ORDER BY depth, c.oid`, child)
	if err != nil {
		return 0, name, fmt.Errorf("look up the parents of table %d: %w", child, err)
	}
	return oid, name, nil
}

// Member is a partition or an inheritance child of an outbox.
type Member struct {
	Name
	OID       uint32
	Partition bool // otherwise it is an inheritance child
	Foreign   bool
	Unlogged  bool
	Virtual   bool // it is partitioned itself, and stores no rows
}

// Replicated reports whether the member's rows are written to the WAL.
func (m Member) Replicated() bool { return m.Virtual || !m.Foreign && !m.Unlogged }

var resolveSQL = `SELECT m.root, c.oid, n.nspname::text, c.relname::text, c.relispartition, c.relkind = 'f', c.relpersistence = 'u', c.relkind = 'p'
	FROM ` + MembersSQL("$1::oid[]") + ` m
		JOIN pg_catalog.pg_class c ON c.oid = m.member JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	WHERE m.member <> m.root AND c.relpersistence <> 't' ORDER BY 1, 3, 4`

// Resolve takes the tables that the table lists match, and returns those that are outboxes, each
// with its other members in the order of their names. It runs one query.
func Resolve(ctx context.Context, conn *pgx.Conn, matched []uint32) (map[uint32][]Member, error) {
	outboxes := make(map[uint32][]Member, len(matched))
	for _, oid := range matched {
		outboxes[oid] = nil
	}
	var root uint32
	var m Member
	var nested []uint32
	err := On(conn)(ctx, []any{&root, &m.OID, &m.Schema, &m.Table, &m.Partition, &m.Foreign, &m.Unlogged, &m.Virtual}, func() error {
		outboxes[root], nested = append(outboxes[root], m), append(nested, m.OID)
		return nil
	}, resolveSQL, matched)
	if err != nil {
		return nil, fmt.Errorf("look up the partitions and children of the outbox tables: %w", err)
	}
	for _, oid := range nested {
		delete(outboxes, oid)
	}
	return outboxes, nil
}

// ResolveRelations is Resolve without the query if none of the relations has children.
func ResolveRelations(ctx context.Context, conn *pgx.Conn, matched []Relation) (map[uint32][]Member, error) {
	outboxes := make(map[uint32][]Member, len(matched))
	for _, r := range matched {
		if r.hasChildren {
			return Resolve(ctx, conn, OIDs(matched))
		}
		outboxes[r.OID] = nil
	}
	return outboxes, nil
}
