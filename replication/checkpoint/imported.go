package checkpoint

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// After a blue/green switch, logical replication back to the old server brings it the new server's outbox rows and
// progress. The rows enter the slot that stayed there, although a relay has delivered them from the new server.
// The WAL positions in such progress say nothing about this slot, so only its cursor can tell which events are unsent.

// cluster is a server's system identifier, or "" if that is unknown.
type cluster string

// identifyCluster returns "" if the server rejects the function, so that the slot can still be searched.
func identifyCluster(ctx context.Context, conn *pgx.Conn) (cluster, error) {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	var id cluster
	err := conn.QueryRow(ctx, `SELECT system_identifier::text FROM pg_catalog.pg_control_system()`).Scan(&id)
	if err != nil && !sqlstate.IsUnavailableFunction(err) {
		return "", fmt.Errorf("identify the server: %w", err)
	}
	return id, nil
}

// imported reports whether a progress row is known to have been written in another cluster.
func (c cluster) imported(row *progress.Row) bool {
	origin := cluster(row.State.Origin.System)
	return c != "" && origin != "" && origin != c
}

// delivered reports whether a progress row accounts for an event in the slot.
//
// A cursor stops covering the positions below the table's oldest row once they are pruned, so for imported progress those count too.
// A skipped position above that row does not: its event was deleted before a relay could read it.
func (c cluster) delivered(row *progress.Row, position int64) bool {
	return row.Covers(position) || (c.imported(row) && !row.Dropped && position <= row.Vacated())
}
