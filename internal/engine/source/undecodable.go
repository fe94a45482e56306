package source

import (
	"context"
	"errors"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// snapshot.mode when_needed keeps a moved slot for the events that wait in it. Only streaming shows whether the slot can
// decode them. If it cannot, the relay delivers what it has read and drops the slot, so the next session takes another snapshot.

// noteKeptSlot remembers where the WAL ended when a snapshot began for a slot that was already there. A slot that was
// created for the snapshot has a marker. Without room for a marker, the slot could not be replaced, so it must stay.
func (m *Manager) noteKeptSlot(session *start.Session) {
	if f := session.Facts; m.cfg.Replication.Snapshot == start.WhenNeeded && f.Marker == nil && f.Slots.Used < f.Slots.Most {
		m.keptUntil = f.End
	}
}

// givesUpSlot reports whether an error is about the WAL that a moved slot was kept for.
func (s *stream) givesUpSlot(streamErr error) bool {
	return errclass.Reason(streamErr) == reasonUndecodable && pglogrepl.LSN(s.consumer.Delivery.Received()) < s.keptUntil
}

// dropUndecodable must wait until the events that were read are acknowledged. It returns the error that ends the session.
func (s *stream) dropUndecodable(ctx context.Context) error {
	if err := s.Salvage(ctx, true); err != nil {
		return err
	}
	slot := s.settings.Replication.Slot
	s.report.log.Warn().Str("slot", slot).
		Msg("replacing the moved replication slot, which cannot decode rows that were written without its publication. " + slotguard.DropWarning)
	return s.settings.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		if err := slotguard.Drop(ctx, conn, slot, slotguard.UndecodableBefore(s.keptUntil)); err != nil {
			return err
		}
		if left, err := querySlot(ctx, conn, slot); err != nil || left.state != SlotMissing {
			return errors.Join(err, s.undecodable)
		}
		return errclass.Transient.Problem(repair.ReasonSlotLost, "replication slot %q was dropped, and a snapshot follows", slot)
	})
}
