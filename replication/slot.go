package replication

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
)

// Advance confirms a position on the configured slot once no process is reading it. Every event up to that position
// must have been delivered.
func Advance(ctx context.Context, cfg Config, to pglogrepl.LSN) error {
	return onInactiveSlot(ctx, &cfg, func(ctx context.Context, conn *pgx.Conn) error { return slotguard.Advance(ctx, conn, cfg.Slot, to) })
}

// DropSlot drops the configured slot, with any events that wait in it, once no process is reading it. A missing slot is not an error.
func DropSlot(ctx context.Context, cfg Config) error {
	return onInactiveSlot(ctx, &cfg, func(ctx context.Context, conn *pgx.Conn) error {
		return slotguard.Drop(ctx, conn, cfg.Slot, slotguard.LossAccepted())
	})
}

// onInactiveSlot retries while the slot is active: a walsender releases it shortly after its connection closes.
func onInactiveSlot(ctx context.Context, cfg *Config, change func(context.Context, *pgx.Conn) error) error {
	return pgsession.WithConn(ctx, cfg.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		for {
			err := change(ctx, conn)
			if errclass.Reason(err) != repair.ReasonSlotActive {
				return err
			}
			if waitErr := backoff.Sleep(ctx, 100*time.Millisecond); waitErr != nil {
				return errors.Join(err, waitErr)
			}
		}
	})
}
