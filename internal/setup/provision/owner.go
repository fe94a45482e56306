package provision

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// ownerGrants says which of PostgreSQL's prerequisites for a change of owner are missing. A superuser needs neither.
type ownerGrants struct {
	memberships []string // managers of which the administrator is no member
	schemas     []string // in which their manager may not create tables
}

func (f *Facts) readOwnerGrants(ctx context.Context, conn *pgx.Conn, _ *Config) error {
	schemas := slices.Collect(maps.Keys(f.managers))
	roles := make([]string, len(schemas))
	for i, schema := range schemas {
		roles[i] = f.managers[schema]
	}
	return conn.QueryRow(ctx, `SELECT array_agg(m.role) FILTER (WHERE NOT pg_has_role(m.role, 'USAGE')),
			array_agg(m.schema) FILTER (WHERE NOT has_schema_privilege(m.role, n.oid, 'CREATE'))
		FROM unnest($1::text[], $2::text[]) m(schema, role) LEFT JOIN pg_catalog.pg_namespace n ON n.nspname = m.schema
		WHERE current_setting('is_superuser') = 'off'`, schemas, roles).Scan(&f.ownerGrants.memberships, &f.ownerGrants.schemas)
}

func (p *planner) warnAboutOwner() {
	var managers, statements []string
	add := func(sql string) {
		if !slices.Contains(statements, sql) {
			statements = append(statements, sql)
		}
	}
	for _, name := range p.createdTables {
		manager := p.managers[name.Schema]
		if !p.schemas[name.Schema] {
			manager = p.managers[""]
		}
		if manager == "" {
			continue
		}
		managers = append(managers, manager)
		role, schema := pgsession.Quote(manager), pgsession.Quote(name.Schema)
		if slices.Contains(p.ownerGrants.memberships, manager) {
			add("GRANT " + role + " TO " + pgsession.Quote(p.administrator))
		}
		if !p.schemas[name.Schema] {
			add("ALTER SCHEMA " + schema + " OWNER TO " + role)
		} else if slices.Contains(p.ownerGrants.schemas, name.Schema) {
			add("GRANT CREATE ON SCHEMA " + schema + " TO " + role)
		}
		add("ALTER TABLE " + name.SQL() + " OWNER TO " + role)
	}
	if managers == nil {
		return
	}
	who := ""
	if p.server.Major() >= 16 && slices.ContainsFunc(managers, func(role string) bool { return slices.Contains(p.ownerGrants.memberships, role) }) {
		who = " (granting the membership needs ADMIN OPTION on the role, which its creator has)"
	}
	p.warn("the new tables belong to %s, so the migrations and dumps of %s cannot use them. To change that%s: %s;",
		p.administrator, strings.Join(distinct(managers), " and "), who, repair.WithLockTimeout(strings.Join(statements, "; ")))
}
