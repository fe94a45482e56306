package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
)

// HasCheckpoint is false for the position that the setup SQL stores, because older rows may
// still wait in the slot, and for one that streaming without -slot.recover has left behind.
func (row *Row) HasCheckpoint() bool { return !row.Fresh && row.Start != nil }

const toPollingSQL = `UPDATE $progress SET mode = 'polling', filter_until = NULL, slot_seen = NULL, doubt = NULL, ` +
	`owner = NULL, lease_until = '-infinity', version = version + 1 WHERE mode = 'replication' AND name = `

// ToPolling hands a streamed row to polling. It returns ErrModeChanged if the row has changed since it was loaded.
func (s Store) ToPolling(ctx context.Context, conn *pgx.Conn, row *Row) error {
	tag, err := conn.Exec(ctx, s.fill(toPollingSQL)+`$1 AND outbox = $2::oid AND version = $3`, s.Relay, row.OID, row.Version)
	if err != nil {
		return fmt.Errorf("switch to polling: %w", err)
	}
	if tag.RowsAffected() == 0 {
		return ErrModeChanged
	}
	return nil
}

// DroppedToPolling is ToPolling for the rows of dropped tables.
func (s Store) DroppedToPolling(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, s.fill(toPollingSQL)+`$1 AND `+droppedSQL, s.Relay); err != nil {
		return fmt.Errorf("switch to polling: %w", err)
	}
	return nil
}

// ToPollingSQL returns the statement with which an operator starts a recovery that may be incomplete.
func (s Store) ToPollingSQL() string { return s.fill(toPollingSQL) + replication.Literal(s.Relay) }

// Bypassed rewinds a row to done, and records that the stream may have sent the successors of a row that it lacked.
func (s Store) Bypassed(ctx context.Context, conn *pgx.Conn, oid uint32, done int64) error {
	_, err := conn.Exec(ctx, s.fill(`UPDATE $progress SET done = $3, state = coalesce(state, '{}') || '{"bypassed": true}'
		WHERE name = $1 AND outbox = $2::oid`), s.Relay, oid, done)
	return err
}

// ClearDoubtSQL returns the statement with which an operator removes Row.Doubt.
func (s Store) ClearDoubtSQL() string {
	return s.fill(`UPDATE $progress SET doubt = NULL WHERE name = `) + replication.Literal(s.Relay)
}

// DropSlotIfPolled drops the relay's slot, but only while all tables are polled and the slot is still at confirmed.
func (s Store) DropSlotIfPolled(ctx context.Context, conn *pgx.Conn, confirmed pglogrepl.LSN) error {
	_, err := conn.Exec(ctx, s.fill(`SELECT pg_drop_replication_slot(slot_name) FROM pg_catalog.pg_replication_slots
		WHERE slot_name = $1::text AND NOT active AND coalesce(confirmed_flush_lsn, '0/0') = $2::text::pg_lsn
			AND (SELECT bool_and(mode = 'polling' AND NOT fresh) FROM $progress WHERE name = $1::text)`), s.Relay, confirmed.String())
	if err != nil {
		return fmt.Errorf("drop replication slot %q: %w", s.Relay, err)
	}
	return nil
}
