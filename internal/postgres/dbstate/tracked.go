package dbstate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// TrackedColumnSQL is an expression for the column that a table's stored progress probably refers to, or NULL if
// that column is gone. The progress row does not name it, so this is the last column that owns a sequence, unless
// a later one was dropped or has the default name of a position. A column that is no longer an integer is gone too.
// table is an expression for the table's OID, and defaultName one for that name.
func TrackedColumnSQL(table, defaultName string) string {
	return `(SELECT CASE WHEN numbered.found AND NOT a.attisdropped AND a.atttypid IN ('int4'::regtype, 'int8'::regtype) THEN a.attname::text END
        FROM pg_catalog.pg_attribute a, LATERAL (SELECT EXISTS (SELECT FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_sequence s ON s.seqrelid = d.objid
            WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = a.attrelid AND d.refobjsubid = a.attnum) AS found) numbered
        WHERE a.attrelid = ` + table + ` AND a.attnum > 0 AND (a.attisdropped OR numbered.found OR a.attname = ` + defaultName + `)
        ORDER BY a.attnum DESC LIMIT 1)`
}

// TrackedColumn evaluates TrackedColumnSQL. It returns "" if the column is gone.
func TrackedColumn(ctx context.Context, conn *pgx.Conn, table uint32, defaultName string) (column string, _ error) {
	err := conn.QueryRow(ctx, `SELECT coalesce(`+TrackedColumnSQL("$1::oid", "$2::text")+`, '')`, table, defaultName).Scan(&column)
	if err != nil {
		return "", fmt.Errorf("look for a renamed position column: %w", err)
	}
	return column, nil
}

// RivalColumns returns, for each table that has one, another column that its stored progress could refer to: the last one that
// owns a sequence, or "" if a column after position was dropped.
func RivalColumns(ctx context.Context, conn *pgx.Conn, tables []uint32, position string) (map[uint32]string, error) {
	rows, err := conn.Query(ctx, `SELECT DISTINCT ON (a.attrelid) a.attrelid, CASE WHEN a.attisdropped THEN '' ELSE a.attname::text END
		FROM pg_catalog.pg_attribute used JOIN pg_catalog.pg_attribute a ON a.attrelid = used.attrelid AND a.attnum <> used.attnum
		WHERE used.attrelid = ANY ($1::oid[]) AND used.attname = $2 AND CASE WHEN a.attisdropped THEN a.attnum > used.attnum
			WHEN a.attrelid = used.attrelid AND (a.atthasdef OR a.attidentity <> '')
			THEN pg_get_serial_sequence(used.attrelid::regclass::text, a.attname) IS NOT NULL END
		ORDER BY a.attrelid, a.attisdropped, a.attnum DESC`, tables, position)
	rivals := map[uint32]string{}
	if err == nil {
		var table uint32
		var column string
		_, err = pgx.ForEachRow(rows, []any{&table, &column}, func() error {
			rivals[table] = column
			return nil
		})
	}
	if err != nil {
		return nil, fmt.Errorf("look for other position columns: %w", err)
	}
	return rivals, nil
}
