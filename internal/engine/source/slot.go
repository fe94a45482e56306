package source

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
)

// SlotUsage is what a replication slot costs the server.
type SlotUsage struct {
	RetainedBytes int64 `json:"retained_bytes"`
	XminAge       int64 `json:"xmin_age"` // of catalog_xmin, in transactions
}

type slotRow struct {
	SlotUsage
	state    SlotState
	complete bool // PostgreSQL lists a slot while its creation still waits for open transactions
}

// querySlot works through a pooler and needs no privilege, unlike start.Look.
func querySlot(ctx context.Context, conn *pgx.Conn, name string) (slotRow, error) {
	slot, err := dbstate.ReadSlot(ctx, conn, name)
	if err != nil || slot.State == dbstate.SlotMissing {
		return slotRow{state: SlotMissing}, err
	}
	row := slotRow{SlotUsage: SlotUsage{RetainedBytes: slot.RetainedBytes, XminAge: slot.XminAge}, state: SlotUsable, complete: slot.ConfirmedFlushLSN != 0}
	if slot.State == dbstate.SlotLost {
		row.state = SlotLost
	}
	return row, nil
}

// SlotUsage returns the cost of the relay's slot, or nil if there is no slot.
func (s *Settings) SlotUsage(ctx context.Context) (usage *SlotUsage, err error) {
	err = s.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		slot, err := querySlot(ctx, conn, s.Replication.Slot)
		if slot.state != SlotMissing {
			usage = &slot.SlotUsage
		}
		return err
	})
	return usage, err
}

// UnusedSlotError describes a slot that remains after a switch to polling.
func UnusedSlotError(name string) error {
	return &repair.Problem{
		Err: fmt.Errorf("replication slot %q is not read in polling mode and retains WAL until it is dropped. %s", name, slotguard.DropWarning),
		SQL: []string{"SELECT pg_drop_replication_slot(" + pgsession.Literal(name) + ")"},
	}
}

// dropLostSlot makes room for a new slot. That is safe only while the table is polled.
func (s *Settings) dropLostSlot(ctx context.Context) error {
	return s.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return slotguard.Drop(ctx, conn, s.Replication.Slot, slotguard.Unreadable().And("s.plugin = 'pgoutput' AND NOT s.active"))
	})
}
