package provision

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
)

// accessFacts say what the roles may do.
type accessFacts struct {
	replicationGroup string // a managed service's substitute for the attribute REPLICATION
	hasIAM           bool   // the server has the role rds_iam

	roles        map[string]role // those that the options name, and stateWriters
	stateWriters []string        // ordinary roles that can write the pruner's state table
	held         map[privilege]bool
	// restricted has an entry for each role to which row-level security applies on a table. It lists
	// the commands for which the role has a permissive policy, as pg_policy.polcmd does.
	restricted map[roleOnTable]string
	// progressProblem is why the relay's role cannot use the progress table.
	progressProblem error
	optionalHeld    []bool // for each of install.OptionalGrants; nil if the pruner's role does not exist
}

type role struct {
	login       bool
	replication bool
	iam         bool
}

type roleOnTable struct {
	role  string
	table uint32
}

func (f *Facts) readAccess(ctx context.Context, conn *pgx.Conn, c *Config) error {
	for _, read := range []func(context.Context, *pgx.Conn, *Config) error{f.readRoles, f.readPrivileges, f.readPolicies, f.readOptionalGrants} {
		if err := read(ctx, conn, c); err != nil {
			return err
		}
	}
	if _, exists := f.roles[c.Relay.Name]; !exists {
		return nil
	}
	access, err := progress.ReadAccess(ctx, conn, c.Script.Progress, c.Relay.Name)
	f.progressProblem = access.Check(progress.ToWrite)
	return err
}

func (f *Facts) knownRoles(c *Config) []string {
	return distinct(slices.Concat(c.roleNames(), f.stateWriters))
}

func (f *Facts) readRoles(ctx context.Context, conn *pgx.Conn, c *Config) error {
	var state uint32
	if t := f.tables[c.PrunerState]; t != nil {
		state = t.OID
	}
	err := conn.QueryRow(ctx, `SELECT coalesce(to_regrole('rds_replication')::text, ''), to_regrole('rds_iam') IS NOT NULL,
		ARRAY(SELECT rolname::text FROM pg_catalog.pg_roles WHERE rolcanlogin AND has_table_privilege(oid, $1::oid, 'INSERT')
			AND NOT pg_has_role(oid, current_user, 'USAGE') AND NOT pg_has_role(oid, 'pg_write_all_data', 'USAGE') ORDER BY 1)`, state).
		Scan(&f.replicationGroup, &f.hasIAM, &f.stateWriters)
	if err != nil {
		return err
	}
	f.roles = make(map[string]role)
	var name string
	var r role
	return pgsession.EachRow(ctx, conn, []any{&name, &r.login, &r.replication, &r.iam}, func() error {
		f.roles[name] = r
		return nil
	}, `SELECT rolname::text, rolcanlogin,
			rolsuper OR rolreplication OR coalesce(pg_has_role(oid, to_regrole(nullif($2, '')), 'MEMBER'), false),
			coalesce(pg_has_role(oid, to_regrole('rds_iam'), 'MEMBER'), false)
		FROM pg_catalog.pg_roles WHERE rolname = ANY ($1::text[])`, f.knownRoles(c), f.replicationGroup)
}

func (f *Facts) readPrivileges(ctx context.Context, conn *pgx.Conn, c *Config) error {
	var kinds, names, objects []string
	var oids []uint32
	add := func(kind, name, object string, oid uint32) {
		kinds, names, objects, oids = append(kinds, kind), append(names, name), append(objects, object), append(oids, oid)
	}
	add("database", f.database, databaseObject(f.database), 0)
	for name := range f.schemas {
		add("schema", name, schemaObject(name), 0)
	}
	for _, t := range f.tables {
		add("table", "", t.SQL(), t.OID)
		if t.Position.Sequence != "" {
			add("sequence", "", sequenceObject(t.Position.Sequence), t.Position.SequenceOID)
		}
		for _, s := range t.sequences {
			add("sequence", "", sequenceObject(s.Name), s.OID)
		}
	}
	f.held = make(map[privilege]bool)
	var p privilege
	return pgsession.EachRow(ctx, conn, []any{&p.role, &p.object, &p.name}, func() error {
		f.held[p] = true
		return nil
	}, `SELECT r.rolname::text, o.object, p.name
		FROM pg_catalog.pg_roles r, unnest($2::text[], $3::text[], $4::text[], $5::oid[]) o(kind, name, object, oid)
			JOIN (VALUES ('database', 'CONNECT'), ('schema', 'USAGE'), ('sequence', 'SELECT'), ('sequence', 'USAGE'),
				('table', 'SELECT'), ('table', 'INSERT'), ('table', 'UPDATE'), ('table', 'DELETE')) p(kind, name) USING (kind)
		WHERE r.rolname = ANY ($1::text[]) AND CASE
			WHEN kind = 'database' THEN has_database_privilege(r.oid, o.name, p.name)
			WHEN kind = 'schema' THEN has_schema_privilege(r.oid, o.name, p.name)
			WHEN kind = 'sequence' THEN has_sequence_privilege(r.oid, o.oid, p.name)
			ELSE has_table_privilege(r.oid, o.oid, p.name) END`, f.knownRoles(c), kinds, names, objects, oids)
}

func (f *Facts) readPolicies(ctx context.Context, conn *pgx.Conn, c *Config) error {
	var oids []uint32
	var exempt []string // the owner, unless row-level security is forced
	for _, t := range f.tables {
		if a := t.Access; a.RowSecurityEnabled {
			if a.RowSecurityForced {
				a.Owner = ""
			}
			oids, exempt = append(oids, t.OID), append(exempt, a.Owner)
		}
	}
	f.restricted = make(map[roleOnTable]string)
	var key roleOnTable
	var commands string
	return pgsession.EachRow(ctx, conn, []any{&key.role, &key.table, &commands}, func() error {
		f.restricted[key] = commands
		return nil
	}, `SELECT r.rolname::text, t.oid, (SELECT coalesce(string_agg(polcmd::text, ''), '') FROM pg_catalog.pg_policy, unnest(polroles) grantee
			WHERE polrelid = t.oid AND polpermissive AND CASE grantee WHEN 0 THEN true ELSE pg_has_role(r.oid, grantee, 'USAGE') END)
		FROM pg_catalog.pg_roles r, unnest($2::oid[], $3::text[]) t(oid, exempt)
		WHERE r.rolname = ANY ($1::text[]) AND `+dbstate.SubjectToPoliciesSQL("exempt"), f.knownRoles(c), oids, exempt)
}

func (f *Facts) readOptionalGrants(ctx context.Context, conn *pgx.Conn, c *Config) error {
	if _, exists := f.roles[c.Pruner.Name]; !exists {
		return nil
	}
	var held []string
	for _, grant := range install.OptionalGrants(c.Pruner.Name) {
		held = append(held, grant.HeldSQL)
	}
	return conn.QueryRow(ctx, "SELECT ARRAY["+strings.Join(held, ", ")+"]").Scan(&f.optionalHeld)
}
