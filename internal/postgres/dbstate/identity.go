package dbstate

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// HasIdentitySQL tells whether updates of table c (a row of pg_class) can be published.
// If they are published anyway, PostgreSQL rejects the application's UPDATE statements.
//
// A publication includes partitions and inheritance children, so each needs an identity.
// Future partitions inherit only a primary key. A deferrable key does not count, nor, from
// version 18 on, an identity with a generated column, which the relay does not publish.
//
// OFFSET 0 makes PostgreSQL read each member by its key. For a join, it would scan pg_class once for each table.
const HasIdentitySQL = `(WITH RECURSIVE family (oid) AS (
		SELECT c.oid UNION SELECT h.inhrelid FROM pg_catalog.pg_inherits h JOIN family ON h.inhparent = family.oid)
	SELECT bool_and((m.relreplident = 'f' AND m.relkind = 'r' OR i.indrelid IS NOT NULL)
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a
			WHERE a.attrelid = m.oid AND (m.relreplident = 'f' OR a.attnum = ANY (i.indkey)) AND ` + unfitForIdentitySQL + `))
	FROM family CROSS JOIN LATERAL (SELECT oid, relkind, relreplident FROM pg_catalog.pg_class WHERE oid = family.oid OFFSET 0) m
		LEFT JOIN pg_catalog.pg_index i ON i.indrelid = m.oid AND i.indimmediate AND i.indisvalid
			AND CASE m.relreplident WHEN 'd' THEN i.indisprimary WHEN 'i' THEN i.indisreplident AND m.relkind = 'r' END)`

// unfitForIdentitySQL tells whether column a (a row of pg_attribute) is a generated one that a replica identity must not have.
const unfitForIdentitySQL = `a.attgenerated <> '' AND NOT a.attisdropped AND current_setting('server_version_num')::int / 10000 >= 18`

// undeletableSQL returns the members of the tables $1 that store rows and have no replica identity at all,
// the publications of deletes, and whether REPLICA IDENTITY FULL would not help.
var undeletableSQL = `SELECT m.root, m.member, ARRAY(SELECT pubname::text FROM pg_catalog.pg_publication WHERE pubdelete ORDER BY 1),
		EXISTS (SELECT FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND ` + unfitForIdentitySQL + `)
	FROM ` + MembersSQL("$1::oid[]") + ` m JOIN pg_catalog.pg_class c ON c.oid = m.member
	WHERE c.relkind = 'r' AND c.relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_catalog.pg_index i
		WHERE i.indrelid = c.oid AND i.indimmediate AND i.indisvalid
			AND CASE c.relreplident WHEN 'd' THEN i.indisprimary WHEN 'i' THEN i.indisreplident END)
	ORDER BY 1, 2`

// CheckDeletes returns why PostgreSQL would reject a DELETE, for each of the tables for which it would:
// some publication publishes the deletes of a member that has no replica identity.
func CheckDeletes(ctx context.Context, conn *pgx.Conn, tables []uint32) (map[uint32]error, error) {
	outboxOf, needsKey := map[uint32]uint32{}, map[uint32]bool{}
	var outbox, member uint32
	var names []string
	var hasGenerated bool
	err := On(conn)(ctx, []any{&outbox, &member, &names, &hasGenerated}, func() error {
		outboxOf[member], needsKey[member] = outbox, hasGenerated
		return nil
	}, undeletableSQL, tables)
	if err != nil {
		return nil, fmt.Errorf("look up the replica identities: %w", err)
	}
	if len(names) == 0 {
		return nil, nil
	}
	relations, err := Relations(ctx, On(conn))
	if err != nil {
		return nil, err
	}
	problems := map[uint32]error{}
	for _, name := range names {
		p, err := ReadPublication(ctx, conn, name)
		if err != nil {
			return nil, err
		}
		for _, r := range relations {
			outbox, lacksIdentity := outboxOf[r.OID]
			if coverage := p.Entry(r).Coverage; lacksIdentity && (coverage == Published || coverage == UnderAncestor) {
				delete(outboxOf, r.OID)
				problems[outbox] = errors.Join(problems[outbox], explainUndeletable(r.Name, name, needsKey[r.OID]))
			}
		}
	}
	return problems, nil
}

func explainUndeletable(table Name, publication string, needsKey bool) error {
	problem := fmt.Errorf("%s has no replica identity, and publication %q publishes its deletes, so PostgreSQL rejects them", table, publication)
	if needsKey {
		return fmt.Errorf("%w; give it a primary key without generated columns, and REPLICA IDENTITY DEFAULT", problem)
	}
	return repair.SQL(problem, repair.WithLockTimeout("ALTER TABLE "+table.SQL()+" REPLICA IDENTITY FULL"))
}
