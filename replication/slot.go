package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Advance confirms a position on the configured slot once no process is reading it. Every event up to that position
// must have been delivered.
func Advance(ctx context.Context, cfg Config, to pglogrepl.LSN) error {
	err := execOnInactiveSlot(ctx, &cfg, `SELECT pg_catalog.pg_replication_slot_advance(slot_name, $2::text::pg_lsn)
		FROM pg_catalog.pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn < $2::text::pg_lsn`, cfg.Slot, to.String())
	if err != nil {
		return fmt.Errorf("advance replication slot %q to %s: %w", cfg.Slot, to, err)
	}
	return nil
}

// DropSlot drops the configured slot once no process is reading it. A missing slot is not an error.
func DropSlot(ctx context.Context, cfg Config) error {
	err := execOnInactiveSlot(ctx, &cfg, `SELECT pg_catalog.pg_drop_replication_slot(slot_name)
		FROM pg_catalog.pg_replication_slots WHERE slot_name = $1 AND database = current_database()`, cfg.Slot)
	if err != nil {
		return fmt.Errorf("drop replication slot %q: %w", cfg.Slot, err)
	}
	return nil
}

// execOnInactiveSlot retries while the slot is active: a walsender releases it shortly after its connection closes.
func execOnInactiveSlot(ctx context.Context, cfg *Config, sql string, args ...any) error {
	return pgsession.WithConn(ctx, cfg.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		for {
			// Advancing a slot decodes the WAL up to the position.
			err := pgsession.Tx{Timeout: pgsession.NoTimeout}.Exec(ctx, conn, sql, args...)
			if Reason(err) != repair.ReasonSlotActive {
				return err
			}
			if waitErr := backoff.Sleep(ctx, 100*time.Millisecond); waitErr != nil {
				return errors.Join(err, waitErr)
			}
		}
	})
}
