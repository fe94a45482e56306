package setup_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// grantsSQL lists what the test's roles hold, and what PUBLIC holds on its tables, as role|object|privilege in the words of the security page.
const grantsSQL = `WITH acls(object, acl) AS (
		SELECT CASE WHEN relkind = 'S' THEN 'sequence' WHEN relname = 'outbox_relay' THEN 'progress table'
			WHEN relname = 'outbox_pruner' THEN 'pruner''s table' ELSE relname::text END, relacl FROM pg_class WHERE relnamespace = 'public'::regnamespace
		UNION ALL SELECT 'schema', nspacl FROM pg_namespace WHERE nspname = 'public'
		UNION ALL SELECT 'database', datacl FROM pg_database WHERE datname = current_database()
		UNION ALL SELECT proname::text, proacl FROM pg_proc WHERE NOT has_function_privilege('public', oid, 'EXECUTE')
	), held(role, object, privilege) AS (
		SELECT grantee, object, privilege_type FROM acls, aclexplode(acl)
		UNION SELECT member, 'server', roleid::regrole::text FROM pg_auth_members
		UNION SELECT oid, 'server', upper(regexp_replace(key, '^rol(can)?', '')) FROM pg_roles r, jsonb_each_text(to_jsonb(r))
			WHERE value = 'true' AND key <> 'rolinherit'
	)
	SELECT DISTINCT concat_ws('|', coalesce(substr(rolname, length(current_database()) + 2), 'PUBLIC'), object, privilege)
	FROM held LEFT JOIN pg_roles ON oid = role WHERE role = 0 OR starts_with(rolname, current_database() || '_')`

func TestSecurityPageAndOutputNameEveryGrant(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct{ ddl, options string }{
		"new outbox":          {},
		"no slot recovery":    {ddl: `CREATE TABLE outbox (id serial, ` + columns + `)`, options: " -slot.recover=false"},
		"outbox with a child": {ddl: debeziumOutbox + `; CREATE TABLE child () INHERITS (outbox)`, options: " -mode polling"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newShell(t, pgtest.NewDB(t))
			named := strings.NewReplacer("NAME", r.db.Name)
			r.exec(named.Replace(`CREATE ROLE NAME_application LOGIN; REVOKE ALL ON DATABASE NAME FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC;`) + schema.DDLInbox + test.ddl)
			before := pgtest.Lines(t, r.db, grantsSQL)
			out := r.mustShell(r.command + test.options + named.Replace(` -setup -setup.url "$ADMIN_URL" -database.user NAME_relay `+
				`-config <(printf '%s\n' setup.application.role=NAME_application pruner.database.user=NAME_pruner inbox.table=public.inbox)`))
			granted := slices.DeleteFunc(pgtest.Lines(t, r.db, grantsSQL), func(grant string) bool { return slices.Contains(before, grant) })
			if !slices.Contains(granted, "pruner|outbox|DELETE") {
				t.Fatalf("the query misses the pruner's DELETE: %q", granted)
			}
			for _, grant := range granted {
				parts := strings.Split(grant, "|")
				role, object, privilege := parts[0], parts[1], parts[2]
				row := `(?im)^\|[^|]*` + role + `[^|]*\|[^|]*` + object + "[^|]*\\|[^|]*`" + privilege + "`"
				if !regexp.MustCompile(row).Match(page) {
					t.Errorf("the security page lacks %s", grant)
				}
				if !regexp.MustCompile(role + ".*" + privilege + "|" + privilege + ".*" + role).MatchString(out) {
					t.Errorf("the output lacks %s:\n%s", grant, out)
				}
			}
		})
	}
}
