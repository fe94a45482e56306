package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// droppedSQL is true for a progress row whose table no longer exists. The relay may not delete it.
const droppedSQL = `NOT EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid = outbox)`

// Dropped returns the tables that no longer exist.
func Dropped(ctx context.Context, conn *pgx.Conn, tables []uint32) (dropped []uint32, _ error) {
	err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT outbox FROM unnest($1::oid[]) outbox WHERE `+droppedSQL+`)`, tables).Scan(&dropped)
	if err != nil {
		return nil, fmt.Errorf("look for dropped outbox tables: %w", err)
	}
	return dropped, nil
}

// DroppedRows explains the progress rows of dropped tables, with the statement that removes them.
func (s Store) DroppedRows() error {
	return repair.SQL(fmt.Errorf("a dropped table was relayed by %s, so its progress row in %s is obsolete", s.Relay, s.Table),
		"DELETE FROM "+s.Table.SQL()+" WHERE name = "+replication.Literal(s.Relay)+" AND "+droppedSQL)
}

// DeleteSQL returns the statement that removes the row of one table.
func (s Store) DeleteSQL(oid uint32) string {
	return fmt.Sprintf("DELETE FROM %s WHERE name = %s AND outbox = %d", s.Table.SQL(), replication.Literal(s.Relay), oid)
}
