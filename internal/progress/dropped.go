package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// droppedSQL is true for a progress row whose table no longer exists. The relay may not delete it.
const droppedSQL = `NOT EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid = outbox AND relkind IN ('r', 'p'))`

// identifiedSQL is the outbox of a row r, or 0 if its table was dropped before a dump. The dump then has a number
// instead of a name, and the new server may have given that OID to another table. pg_upgrade keeps OIDs too,
// so the stored name decides. Rows before format 5 have none.
func (s Store) identifiedSQL() string {
	return `CASE WHEN (state #>> '{origin,table}' = r.outbox::oid::text
			AND state #>> '{origin,system}' <> (SELECT system_identifier::text FROM pg_control_system())) IS NOT true THEN r.outbox::oid
		WHEN coalesce(state ->> 'table' = (SELECT nspname || '.' || relname FROM pg_catalog.pg_class c
				JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = r.outbox),
			EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = r.outbox AND attname = ` + pgsession.Literal(s.Position) + `)
				AND NOT EXISTS (SELECT FROM ` + s.Table.SQL() + ` twin WHERE (twin.name, twin.outbox) = (r.name, r.outbox) AND twin.ctid <> r.ctid))
		THEN r.outbox::oid ELSE 0::oid END`
}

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
		"DELETE FROM "+s.Table.SQL()+" WHERE name = "+pgsession.Literal(s.Relay)+" AND "+droppedSQL)
}

// DeleteSQL returns the statement that removes the row of one table.
func (s Store) DeleteSQL(oid uint32) string { return fmt.Sprint(s.deleteSQL(), oid) }

// DeleteIfDeliveredSQL is DeleteSQL for a table that may have unsent rows, in which case it deletes nothing. It is short enough for
// an operator to review, and therefore stricter than Delivered: every row after the first gap counts as unsent.
func (s Store) DeleteIfDeliveredSQL(row *Row, table dbstate.Name) string {
	position := "o." + pgsession.Quote(s.Position)
	unsent := position + " > least(p.done, p.gap_lo[1] - 1)"
	switch {
	case row.Halted != "":
		unsent = "true"
	case row.Mode == string(Streams) && !row.Checkpointed: // only the slot records the progress
		return s.DeleteSQL(row.OID)
	case row.Migrated:
		unsent += " OR " + position + "::int8 <@ p.skipped"
	}
	return fmt.Sprintf("DELETE FROM %s p WHERE name = %s AND outbox = %d AND NOT EXISTS (SELECT FROM %s o WHERE %s)",
		s.Table.SQL(), pgsession.Literal(s.Relay), row.OID, table.SQL(), unsent)
}

func (s Store) deleteSQL() string {
	return "DELETE FROM " + s.Table.SQL() + " WHERE name = " + pgsession.Literal(s.Relay) + " AND outbox = "
}
