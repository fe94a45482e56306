// Package dbstate reads what PostgreSQL's catalog says about tables, their members and position columns, a publication
// and a slot, and judges that with pure functions. Startup, -check, -setup, -verify and the pruner share these rules,
// and decide only what to do about a problem.
//
// No description waits for a lock on a table, except to print a row filter. That rules out pg_get_expr with a relation,
// pg_partition_tree, pg_relation_size and, since PostgreSQL 16, the view pg_publication_tables.
// The number of queries does not depend on the number of tables.
package dbstate

import (
	"context"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Query runs sql through any driver, scans each row into dst, and calls do.
type Query func(ctx context.Context, dst []any, do func() error, sql string, args ...any) error

// On returns the Query of a connection. It prepares frequent statements, because planning them costs more than running them.
func On(conn *pgx.Conn) Query {
	return func(ctx context.Context, dst []any, do func() error, sql string, args ...any) error {
		rows, err := conn.Query(ctx, sql, append([]any{pgsession.Mode(conn, sql)}, args...)...)
		if err != nil {
			return err
		}
		_, err = pgx.ForEachRow(rows, dst, do)
		return err
	}
}

// Major returns the first number of a server_version, or 0.
func Major(version string) int {
	digits := version[:len(version)-len(strings.TrimLeft(version, "0123456789"))]
	n, err := strconv.Atoi(digits)
	if err != nil {
		return 0
	}
	return n
}

// selectList pairs the expressions of a query with the variables that receive them.
type selectList struct {
	expressions []string
	dst         []any
}

func (l *selectList) add(dst any, expression string) {
	l.expressions, l.dst = append(l.expressions, expression), append(l.dst, dst)
}

// flag adds a condition that is NULL for an absent or concurrently dropped object.
func (l *selectList) flag(dst *bool, condition string) { l.add(dst, "coalesce("+condition+", false)") }

func (l *selectList) sql() string { return "SELECT " + strings.Join(l.expressions, ",\n\t") + "\n" }
