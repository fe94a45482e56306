package cursor

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// A query locks a table's members and their indexes. A lock that is only requested blocks later readers too.
var lockedSQL = `WITH exclusive AS MATERIALIZED (
		SELECT coalesce(pid, 0) AS pid, granted, coalesce((SELECT indrelid FROM pg_catalog.pg_index WHERE indexrelid = relation),
			(SELECT min(refobjid) FROM pg_catalog.pg_depend JOIN pg_catalog.pg_sequence ON seqrelid = objid
				WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND objid = relation), relation) AS member
		FROM pg_catalog.pg_locks WHERE locktype = 'relation' AND mode = 'AccessExclusiveLock'
			AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database()))
	SELECT DISTINCT ON (root) root, pid FROM ` + dbstate.MembersSQL("$1::oid[]") + ` m JOIN exclusive USING (member)
	ORDER BY root, granted DESC`

// Locked returns those of the tables for which a query would wait, each with a backend that it would wait for.
func Locked(ctx context.Context, conn *pgx.Conn, tables []uint32) (map[uint32]pgsession.Blocker, error) {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	locked := map[uint32]pgsession.Blocker{}
	var oid uint32
	var by pgsession.Blocker
	err := pgsession.EachRow(ctx, conn, []any{&oid, &by.PID}, func() error {
		locked[oid] = by
		return nil
	}, lockedSQL, pgsession.Mode(conn, lockedSQL), tables)
	if err != nil {
		return nil, fmt.Errorf("look for locks on the outbox tables: %w", err)
	}
	return locked, nil
}
