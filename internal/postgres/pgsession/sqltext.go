package pgsession

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Quote makes an identifier of SQL.
func Quote(parts ...string) string { return pgx.Identifier(parts).Sanitize() }

// Literal makes a string constant of SQL, for statements that take no parameters.
func Literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// EachRow runs a query and calls do for each row that was scanned into dst.
func EachRow(ctx context.Context, conn *pgx.Conn, dst []any, do func() error, sql string, args ...any) error {
	rows, err := conn.Query(ctx, sql, args...)
	if err != nil {
		return err
	}
	_, err = pgx.ForEachRow(rows, dst, do)
	return err
}
