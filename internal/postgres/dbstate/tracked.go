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
