package dbstate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// Table describes a relation. Privileges are those of the session's role.
type Table struct {
	Relation
	Members         []Member // other than itself; only Outboxes sets them
	ReplicaIdentity byte     // pg_class.relreplident

	Owned       bool // the role has the owner's privileges
	Usage       bool // of the schema
	Select      bool
	RowSecurity bool // it applies to the role

	Position    Position   // with Details.Position
	Cascade     ForeignKey // with Details.Cascade
	HasIdentity bool       // with Details.Identity; see HasIdentitySQL
	Access      Access     // with Details.Access
	Columns     []string   // with Details.Columns
}

// Access is who manages a table, and what the role may do besides reading it.
type Access struct {
	Owner       string
	Comment     string
	OwnerMember bool // the role can SET ROLE to the owner
	Delete      bool

	RowSecurityEnabled bool
	RowSecurityForced  bool // for the owner too
	HasPolicy          bool
	PolicyRoles        []string // that are named by a permissive policy for all commands
}

// ForeignKey is a constraint with ON DELETE CASCADE on an outbox or one of its members. The zero value is none.
type ForeignKey struct {
	Name  string
	Table Name
}

// Details selects the parts of a Table that cost extra. Periodic callers ask only for what they use.
type Details struct {
	Position string // the column's name
	Cascade  bool
	Identity bool
	Access   bool
	Columns  bool
}

// Outboxes describes the tables that match, in the order of their names, without those that are members of another.
func Outboxes(ctx context.Context, conn *pgx.Conn, match func(Name) bool, details Details) ([]*Table, error) {
	all, err := Relations(ctx, On(conn))
	if err != nil {
		return nil, err
	}
	matched := slices.DeleteFunc(all, func(r Relation) bool { return !r.IsTable() || !match(r.Name) })
	members, err := ResolveRelations(ctx, conn, matched)
	if err != nil {
		return nil, err
	}
	tables, err := Describe(ctx, conn, slices.DeleteFunc(matched, func(r Relation) bool {
		_, isOutbox := members[r.OID]
		return !isOutbox
	}), details)
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		t.Members = members[t.OID]
	}
	if details.Cascade {
		err = addMemberCascades(ctx, conn, tables)
	}
	return tables, err
}

// Describe completes relations in one query, and keeps their order. It omits those that no longer exist.
// Of each it needs only the OID, except that Publication.Entry needs a partition to come from Relations.
func Describe(ctx context.Context, conn *pgx.Conn, relations []Relation, details Details) ([]*Table, error) {
	if len(relations) == 0 {
		return nil, nil
	}
	var t Table
	list := t.selectList(details)
	from, args := fromRelationsSQL, []any{OIDs(relations)}
	if details.Position != "" {
		from += `LEFT JOIN LATERAL (SELECT attrelid, attnum, atttypid, attnotnull, atthasdef, attidentity, attgenerated
			FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attname = $2 AND NOT attisdropped OFFSET 0) a ON true ` + joinSequenceSQL
		args = append(args, details.Position)
	}
	found := make(map[uint32]*Table, len(relations))
	err := On(conn)(ctx, list.dst, func() error {
		found[t.OID] = new(t)
		return nil
	}, list.sql()+from+" WHERE c.oid = ANY ($1::oid[])", args...)
	if err != nil {
		return nil, fmt.Errorf("look up the tables: %w", err)
	}
	tables := make([]*Table, 0, len(found))
	for _, r := range relations {
		if t := found[r.OID]; t != nil {
			t.parent, t.Position.Column = r.parent, details.Position
			if t.Cascade.Name != "" {
				t.Cascade.Table = t.Name
			}
			tables = append(tables, t)
		}
	}
	return tables, nil
}

func (t *Table) selectList(details Details) *selectList {
	l := new(selectList)
	t.selectInto(l)
	l.add(&t.ReplicaIdentity, "ascii(c.relreplident::text)")
	l.flag(&t.Owned, "pg_has_role(c.relowner, 'USAGE')")
	l.flag(&t.Usage, "has_schema_privilege(n.oid, 'USAGE')")
	l.flag(&t.Select, "has_table_privilege(c.oid, 'SELECT')")
	l.flag(&t.RowSecurity, "c.relrowsecurity AND row_security_active(c.oid)")
	if details.Position != "" {
		t.Position.selectInto(l)
	}
	if details.Cascade {
		l.add(&t.Cascade.Name, `CASE WHEN c.relhastriggers OR c.relkind = 'p' THEN coalesce((SELECT min(conname::text)
			FROM pg_catalog.pg_constraint WHERE conrelid = c.oid AND confdeltype = 'c' AND conparentid = 0), '') ELSE '' END`)
	}
	if details.Identity {
		l.flag(&t.HasIdentity, HasIdentitySQL)
	}
	if a := &t.Access; details.Access {
		l.add(&a.Owner, "pg_get_userbyid(c.relowner)::text")
		l.add(&a.Comment, "coalesce(obj_description(c.oid, 'pg_class'), '')")
		l.flag(&a.OwnerMember, "pg_has_role(c.relowner, 'MEMBER')")
		l.flag(&a.Delete, "has_table_privilege(c.oid, 'DELETE')")
		l.add(&a.RowSecurityEnabled, "c.relrowsecurity")
		l.add(&a.RowSecurityForced, "c.relforcerowsecurity")
		l.add(&a.HasPolicy, "EXISTS (SELECT FROM pg_catalog.pg_policy WHERE polrelid = c.oid)")
		l.add(&a.PolicyRoles, `ARRAY(SELECT pg_get_userbyid(unnest(polroles))::text FROM pg_catalog.pg_policy
			WHERE polrelid = c.oid AND polcmd = '*' AND polpermissive)`)
	}
	if details.Columns {
		l.add(&t.Columns, `ARRAY(SELECT attname::text FROM pg_catalog.pg_attribute
			WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum)`)
	}
	return l
}

// addMemberCascades gives a table without a cascading foreign key that of one of its members.
func addMemberCascades(ctx context.Context, conn *pgx.Conn, tables []*Table) error {
	var members []Relation
	outboxOf := map[uint32]*Table{}
	for _, t := range tables {
		for _, m := range t.Members {
			members, outboxOf[m.OID] = append(members, Relation{OID: m.OID}), t
		}
	}
	described, err := Describe(ctx, conn, members, Details{Cascade: true})
	for _, m := range described {
		outbox := outboxOf[m.OID]
		outbox.Cascade = cmp.Or(outbox.Cascade, m.Cascade)
	}
	return err
}

// CheckSelect returns why role, which has read the description, cannot query the table, or nil.
func (t *Table) CheckSelect(role string) error {
	if t.Usage && t.Select {
		return nil
	}
	return repair.SQLOrSetup(repair.PreparesTable, fmt.Errorf("role %s lacks SELECT on %s", role, t.Name),
		repair.GrantSchema(t.Schema, role), repair.GrantTable("SELECT", t.SQL(), role))
}

// SubjectToPoliciesSQL is Table.RowSecurity for any role r (a row of pg_roles), on a table that has row-level security enabled.
// exempt is an expression for the name of the owner, or for an empty string if the policies are forced on the owner too.
func SubjectToPoliciesSQL(exempt string) string {
	return `NOT r.rolsuper AND NOT r.rolbypassrls AND CASE ` + exempt + ` WHEN '' THEN true ELSE NOT pg_has_role(r.oid, (` + exempt + `)::name, 'USAGE') END`
}

// CheckRowSecurity returns why role, which has read the description, may not see every row, or nil.
func (t *Table) CheckRowSecurity(role string) error {
	if !t.RowSecurity {
		return nil
	}
	return RowSecurityProblem(t.Name, role)
}

// RowSecurityProblem is the error of CheckRowSecurity.
func RowSecurityProblem(table Name, role string) *repair.Problem {
	return repair.BypassRLS(fmt.Errorf("row-level security applies to role %s on %s, and a policy could hide events", role, table), role)
}
