package catalog

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// The following queries return statements that give the new partition $2 what the existing partition $1 has of its own.
// PostgreSQL copies only what is defined on the parent. CHECK constraints are left out, because they often repeat the range.
const (
	// indexMethodSQL is the definition of index i from USING on, which names neither the index nor its table.
	indexMethodSQL = `substr(pg_get_indexdef(i.indexrelid),
		strpos(pg_get_indexdef(i.indexrelid), ' ON ' || i.indrelid::regclass || ' USING ') + length(' ON ' || i.indrelid::regclass) + 1)`

	indexesSQL = `SELECT CASE WHEN k.oid IS NOT NULL THEN format('ALTER TABLE %s ADD %s', $2::oid::regclass, pg_get_constraintdef(k.oid))
			ELSE format('CREATE %s INDEX ON %s %s', CASE WHEN i.indisunique THEN 'UNIQUE' END, $2::oid::regclass, ` + indexMethodSQL + `) END
		FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid AND NOT c.relispartition
		LEFT JOIN pg_constraint k ON k.conindid = i.indexrelid AND k.conrelid = i.indrelid AND k.contype IN ('p', 'u', 'x')
		WHERE i.indrelid = $1 AND i.indisvalid ORDER BY i.indexrelid`

	// An identity index that has no counterpart gives way to FULL, which always works.
	replicaIdentitySQL = `SELECT format('ALTER TABLE %s REPLICA IDENTITY %s', $2::oid::regclass, CASE relreplident WHEN 'n' THEN 'NOTHING' ELSE coalesce(
			(SELECT 'USING INDEX ' || quote_ident(c.relname) FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
			WHERE i.indrelid = $2 AND i.indisunique AND i.indimmediate
				AND ` + indexMethodSQL + ` = (SELECT ` + indexMethodSQL + ` FROM pg_index i WHERE i.indrelid = $1 AND i.indisreplident) LIMIT 1), 'FULL') END)
		FROM pg_class WHERE oid = $1 AND relreplident <> 'd'`

	columnsSQL = `SELECT format('ALTER TABLE %s ALTER %I SET %s', $2::oid::regclass, old.attname, setting)
		FROM pg_attribute old JOIN pg_attribute new ON new.attrelid = $2 AND new.attname = old.attname
		LEFT JOIN pg_attrdef d ON d.adrelid = old.attrelid AND d.adnum = old.attnum,
		LATERAL (VALUES (CASE WHEN old.attnotnull AND NOT new.attnotnull THEN 'NOT NULL' END),
			(CASE WHEN NOT new.atthasdef AND old.attgenerated = '' THEN 'DEFAULT ' || pg_get_expr(d.adbin, d.adrelid) END)) settings(setting)
		WHERE old.attrelid = $1 AND old.attnum > 0 AND NOT old.attisdropped AND setting IS NOT NULL`

	storageSQL = `SELECT format('ALTER TABLE %s %s', $2::oid::regclass, setting) FROM pg_class c, LATERAL (VALUES
			((SELECT 'SET (' || string_agg(format('%I = %L', option_name, option_value), ', ') || ')' FROM pg_options_to_table(c.reloptions))),
			((SELECT 'SET TABLESPACE ' || quote_ident(spcname) FROM pg_tablespace t
				WHERE t.oid = c.reltablespace AND has_tablespace_privilege(t.oid, 'CREATE') AND t.oid <> (SELECT reltablespace FROM pg_class WHERE oid = $2))),
			(CASE WHEN c.relrowsecurity THEN 'ENABLE ROW LEVEL SECURITY' END),
			(CASE WHEN c.relforcerowsecurity THEN 'FORCE ROW LEVEL SECURITY' END)) settings(setting)
		WHERE c.oid = $1 AND setting IS NOT NULL`

	policiesSQL = `SELECT format('CREATE POLICY %I ON %s AS %s FOR %s TO %s', policyname, $2::oid::regclass, permissive, cmd,
			(SELECT string_agg(quote_ident(role), ', ') FROM unnest(roles) role))
			|| coalesce(' USING (' || qual || ')', '') || coalesce(' WITH CHECK (' || with_check || ')', '')
		FROM pg_policies WHERE (schemaname, tablename) = (SELECT nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1)`

	grantsSQL = `SELECT format('GRANT %s %s ON %s TO %s', privilege_type, '(' || quote_ident(attname) || ')', $2::oid::regclass,
			CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
		FROM (SELECT NULL, relacl FROM pg_class WHERE oid = $1
			UNION ALL SELECT attname, attacl FROM pg_attribute WHERE attrelid = $1 AND NOT attisdropped) acls(attname, acl), aclexplode(acl)
		WHERE grantee <> (SELECT relowner FROM pg_class WHERE oid = $2)`

	triggersSQL = `SELECT replace(pg_get_triggerdef(oid), ' ON ' || tgrelid::regclass || ' ', ' ON ' || $2::oid::regclass || ' ')
		FROM pg_trigger WHERE tgrelid = $1 AND NOT tgisinternal AND tgparentid = 0 AND tgenabled = 'O'`
)

// Imitate gives a partition that was created in this transaction the properties of an existing one.
func Imitate(ctx context.Context, conn *pgx.Conn, existing uint32, created dbstate.Name) error {
	// With this path, all names are printed with their schema.
	var oid uint32
	err := conn.QueryRow(ctx, `SELECT $1::text::regclass::oid FROM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true)`, created.SQL()).Scan(&oid)
	if err != nil {
		return fmt.Errorf("look up the new partition: %w", err)
	}
	for _, sql := range []string{columnsSQL, indexesSQL, replicaIdentitySQL, storageSQL, policiesSQL, grantsSQL, triggersSQL} {
		var statements []string
		if err := conn.QueryRow(ctx, "SELECT ARRAY("+sql+")", existing, oid).Scan(&statements); err != nil {
			return fmt.Errorf("read the definition of the newest partition: %w", err)
		}
		for _, statement := range statements {
			if _, err := conn.Exec(ctx, statement); err != nil {
				return fmt.Errorf("make it work like the newest partition: %s: %w", statement, err)
			}
		}
	}
	return nil
}
