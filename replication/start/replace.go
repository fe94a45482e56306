package start

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
)

// replaces reports that the slot, or the marker of a missing one, is to be dropped. It predicts what package slotguard
// allows: a readable slot gives way only to its marker, which has the same events and earlier ones.
func (j *judge) replaces() bool {
	switch {
	case j.Slot == nil:
		return j.cfg.Snapshot == WhenNeeded && j.unreadableSlot(j.Marker)
	case j.fitsSlot() != nil:
		return false
	case j.unusable() != nil:
		return j.cfg.Snapshot == WhenNeeded
	}
	return !j.Slot.Active && j.markerHoldsMore()
}

// unreadableSlot is slotguard.Unreadable for a slot that may be nil.
func (f *Facts) unreadableSlot(s *dbstate.Slot) bool {
	return s.State(f.Database, f.End) == dbstate.SlotLost
}

// markerHoldsMore reports that another program has recreated or advanced the slot since the marker was created.
func (f *Facts) markerHoldsMore() bool {
	m := f.Marker
	return created(m) && m.Database == f.Database && m.Plugin == f.Slot.Plugin && !f.unreadableSlot(m) && m.ConfirmedFlushLSN < f.Slot.ConfirmedFlushLSN
}

// dropSlots is the step DropSlots.
func (s *Session) dropSlots(ctx context.Context) error {
	marker := MarkerName(s.cfg.Slot)
	return errors.Join(
		slotguard.Drop(ctx, s.sql, s.cfg.Slot, slotguard.UnreadableOrCoveredBy(marker)),
		slotguard.Drop(ctx, s.sql, marker, slotguard.Unreadable()))
}

// dropMarker ends a snapshot. If the slot was dropped, recreated or advanced meanwhile, the marker has the only copy of
// the events in between. It then stays, so that a later session can restore the slot from it.
func (s *Session) dropMarker(ctx context.Context, conn *pgx.Conn) error {
	marker := MarkerName(s.cfg.Slot)
	if err := slotguard.Drop(ctx, conn, marker, slotguard.UnreadableOrCoveredBy(s.cfg.Slot)); err != nil {
		return err
	}
	left, err := dbstate.ReadSlot(ctx, conn, marker)
	if err != nil || left.State == dbstate.SlotMissing {
		return err
	}
	if left.Conflict != nil {
		return errclass.Configuration.Problem("snapshot_unfinished", "cannot drop the snapshot's marker: %w", left.Conflict)
	}
	return errclass.Transient.Problem(repair.ReasonSlotLost,
		"replication slot %q was lost or moved during the snapshot, which stays unfinished; slot %q keeps the events in between", s.cfg.Slot, marker)
}
