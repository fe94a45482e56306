package dbstate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// PublicationVersions returns a value for each table that changes when a publication that may include it
// is created, altered or dropped. It is only a hint, and need not see every change. Checkpoints store it.
func PublicationVersions(ctx context.Context, conn *pgx.Conn, tables []uint32) (map[uint32]string, error) {
	bySchema := "''"
	if publishesSchemas(conn) {
		bySchema = `coalesce((SELECT string_agg(n.xmin::text, ',' ORDER BY n.oid) FROM pg_catalog.pg_publication_namespace n WHERE n.pnnspid = c.relnamespace), '')`
	}
	versions := make(map[uint32]string, len(tables))
	var oid uint32
	var version string
	err := On(conn)(ctx, []any{&oid, &version}, func() error {
		versions[oid] = version
		return nil
	}, `WITH unlisted AS MATERIALIZED (SELECT oid, xmin::text AS version FROM pg_catalog.pg_publication p
			WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_publication_rel WHERE prpubid = p.oid))
		SELECT c.oid, ARRAY(SELECT version FROM (SELECT oid, version || '/' AS version FROM unlisted
			UNION ALL SELECT p.oid, concat(p.xmin, '/', r.xmin) FROM pg_catalog.pg_publication_rel r
				JOIN pg_catalog.pg_publication p ON p.oid = r.prpubid WHERE r.prrelid = c.oid) versions ORDER BY oid)::text || `+bySchema+`
		FROM pg_catalog.pg_class c WHERE c.oid = ANY ($1::oid[])`, tables)
	if err != nil {
		return nil, fmt.Errorf("look up the publications: %w", err)
	}
	return versions, nil
}

// PublicationUnchanged reports whether one publication includes a table as it did when PublicationVersions returned
// version. Changes to other publications do not count. It is false if the publication is missing, or names only other tables.
func PublicationUnchanged(ctx context.Context, conn *pgx.Conn, publication string, table uint32, version string) (bool, error) {
	sql := `SELECT concat(p.xmin, '/', r.xmin) FROM pg_catalog.pg_publication p
		LEFT JOIN pg_catalog.pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = $2::oid
		WHERE p.pubname = $1 AND (r.oid IS NOT NULL OR NOT EXISTS (SELECT FROM pg_catalog.pg_publication_rel WHERE prpubid = p.oid))`
	if publishesSchemas(conn) {
		sql += ` UNION ALL SELECT n.xmin::text FROM pg_catalog.pg_publication p
			JOIN pg_catalog.pg_publication_namespace n ON n.pnpubid = p.oid
			JOIN pg_catalog.pg_class c ON c.relnamespace = n.pnnspid WHERE p.pubname = $1 AND c.oid = $2::oid`
	}
	earlier := strings.FieldsFunc(version, func(r rune) bool { return strings.ContainsRune("{,}", r) })
	var part string
	var exists, changed bool
	err := On(conn)(ctx, []any{&part}, func() error {
		exists, changed = true, changed || !slices.Contains(earlier, part)
		return nil
	}, sql, publication, table)
	if err != nil {
		return false, fmt.Errorf("look up publication %q: %w", publication, err)
	}
	return exists && !changed, nil
}

// publishesSchemas reports whether the server has FOR TABLES IN SCHEMA.
func publishesSchemas(conn *pgx.Conn) bool {
	return !strings.HasPrefix(conn.PgConn().ParameterStatus("server_version"), "14")
}
