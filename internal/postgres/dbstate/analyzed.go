package dbstate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// analyzedSQL follows pg_inherits, because pg_partition_tree would lock each partition.
const analyzedSQL = `WITH RECURSIVE tree(oid) AS (
		SELECT unnest($1::oid[]) UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT coalesce(bool_and(reltuples > 0 OR pg_catalog.pg_stat_get_live_tuples(oid) = 0), false) AND bool_or(reltuples > 0)
	FROM pg_catalog.pg_class JOIN tree USING (oid) WHERE relkind = 'r'`

// Analyzed reports whether PostgreSQL has measured the size of these tables' rows. Otherwise the planner derives
// their number from the columns' types, and can be wrong by any factor.
func Analyzed(ctx context.Context, conn *pgx.Conn, tables []uint32) (analyzed bool, _ error) {
	if err := conn.QueryRow(ctx, analyzedSQL, pgsession.Mode(conn, analyzedSQL), tables).Scan(&analyzed); err != nil {
		return false, fmt.Errorf("check whether the outbox tables have statistics: %w", err)
	}
	return analyzed, nil
}
