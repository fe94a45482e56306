package catalog

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/cursor"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Relation is a table, or something that could be mistaken for one.
type Relation struct {
	replication.Name
	OID uint32
}

// ListRelations returns the database's tables, views and foreign tables, ordered by name.
func ListRelations(ctx context.Context, conn *pgx.Conn) (all []Relation, err error) {
	var r Relation
	err = replication.EachRow(ctx, conn, []any{&r.OID, &r.Schema, &r.Table}, func() error {
		all = append(all, r)
		return nil
	}, `SELECT c.oid, n.nspname::text, c.relname::text FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY n.nspname, c.relname`)
	if err != nil {
		return nil, fmt.Errorf("list the tables: %w", err)
	}
	return all, nil
}

// Table is a table that is pruned.
type Table struct {
	Relation
	IsTable     bool // it is not a view or a foreign table
	Partitioned bool // it has partitions
	Owner       string
	OwnerMember bool // this role can SET ROLE to the owner
	RowSecurity bool // policies apply to this role
	HasPosition bool
	HasPayload  bool

	granted bool
	hidden  bool // row-level security without a policy hides every row

	numbered *cursor.Table // see Progress.Describe
}

// Columns names the columns that ReadTables looks for.
type Columns struct {
	Position string
	Payload  string
}

const tablesSQL = `SELECT c.oid, n.nspname::text, c.relname::text, c.relkind IN ('r', 'p'), c.relkind = 'p',
		pg_catalog.pg_get_userbyid(c.relowner)::text, pg_catalog.pg_has_role(c.relowner, 'MEMBER'), row_security_active(c.oid),
		EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attname = $2::name AND atttypid = ANY ('{int2,int4,int8}'::regtype[])),
		EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attname = $3::name),
		coalesce(has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND has_table_privilege(c.oid, 'DELETE'), false),
		row_security_active(c.oid) AND NOT EXISTS (SELECT FROM pg_catalog.pg_policy WHERE polrelid = c.oid)
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = ANY ($1)`

// ReadTables describes those of the relations that still exist, by OID.
func ReadTables(ctx context.Context, conn *pgx.Conn, oids []uint32, columns Columns) (map[uint32]*Table, error) {
	tables := make(map[uint32]*Table, len(oids))
	var t Table
	err := replication.EachRow(ctx, conn, []any{
		&t.OID, &t.Schema, &t.Table, &t.IsTable, &t.Partitioned, &t.Owner, &t.OwnerMember, &t.RowSecurity,
		&t.HasPosition, &t.HasPayload, &t.granted, &t.hidden,
	}, func() error {
		tables[t.OID] = new(t)
		return nil
	}, tablesSQL, oids, columns.Position, columns.Payload)
	if err != nil {
		return nil, fmt.Errorf("look up the tables: %w", err)
	}
	return tables, nil
}

// Check fails unless role, which has read the table's description, can prune it.
func (t *Table) Check(role string) error {
	switch {
	case !t.IsTable:
		return replication.Configuration.Problem("table_kind", "%s is not a table", t.Name)
	case !t.granted:
		return replication.Configuration.Problem("privilege", "permission denied to prune %s; run:\n%s;",
			t.Name, install.GrantSQL(install.TablePrivileges, t.Name, role))
	case t.hidden:
		return replication.Configuration.Problem("privilege",
			"row-level security hides all rows of %s from this role; run:\n\tALTER ROLE %s BYPASSRLS;", t.Name, replication.Quote(role))
	}
	return nil
}
