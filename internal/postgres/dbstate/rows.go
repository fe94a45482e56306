package dbstate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// AnyRow is the condition of MayHaveRows that every row meets.
const AnyRow = "true"

// MayHaveRows reports whether a row of the table meets an SQL condition. If the role cannot read every
// row, the size of the table's files decides: only a table without any pages is certain to be empty.
func (t *Table) MayHaveRows(ctx context.Context, conn *pgx.Conn, condition string) (found bool, _ error) {
	query := "SELECT FROM " + t.SQL() + " WHERE " + condition
	if !t.Usage || !t.Select || t.RowSecurity {
		query = "SELECT FROM " + MembersSQL(fmt.Sprintf("ARRAY[%d::oid]", t.OID)) + " m WHERE pg_catalog.pg_relation_size(member) > 0"
	}
	query = "SELECT EXISTS (" + query + ")"
	if err := conn.QueryRow(ctx, query, pgsession.Mode(conn, query)).Scan(&found); err != nil {
		return false, fmt.Errorf("look for rows in %s: %w", t.Name, err)
	}
	return found, nil
}
