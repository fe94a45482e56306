package prune

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// keepForUnlisted keeps the rows that a relay outside of -slot.name has not delivered. A retired
// relay looks like one that is down, so only an operator can release them.
func (s *pass) keepForUnlisted(ctx context.Context, reader catalog.Reader, expired string) error {
	store := s.cfg.Progress.Store(reader.Relay, reader.Table)
	behind, err := s.awaitPositions(ctx, &reader, expired)
	if err == nil {
		s.releaseOnly(reader, store.Prunable())
		err = s.keepForRedrive(ctx, reader)
	}
	if err != nil {
		if s.conn.IsClosed() || ctx.Err() != nil {
			return err
		}
		s.keepAll(reader, err)
	}
	finding := fmt.Sprintf("relay %s also reads %s, so rows are kept until it has delivered them. If it is in use, add it to %s",
		reader.Relay, reader.Table.Name, slotListName())
	if behind || err != nil {
		s.needs.behind = append(s.needs.behind, reader.Relay)
		s.needs.kept = append(s.needs.kept, reader.Relay+": undelivered rows")
	}
	if behind {
		finding = fmt.Sprintf("keeping expired rows of %s for relay %s, which is down, lagging or retired. If it is in use, let it catch up",
			reader.Table.Name, reader.Relay)
	}
	s.warn(repair.Command(errors.New(finding+". "+seeSeveralRelays), severalRelaysPage))
	return nil
}

// The remedy is a page and not the DELETE of the progress row, which would release the undelivered rows of a relay that is only down.
const (
	severalRelaysPage = "docs/pruner.md#several-relays-on-one-outbox"
	seeSeveralRelays  = "If it was renamed or retired, see " + severalRelaysPage
)

// slotListName names the list of relays. A relay rejects such a list in its own slot.name.
func slotListName() string {
	return "the pruner's " + repair.Option("slot.name") + " (pruner.slot.name in the relay's configuration)"
}

// otherSlotAdvice is for a slot that is not a listed relay's.
func otherSlotAdvice() string {
	return "add it to " + slotListName() + " if its consumer needs the rows. If a subscriber keeps a copy of the table, " +
		"give it a publication of only inserts, because a publication of deletes also deletes the pruned rows there"
}

// isBehind reports whether the relay's next row has expired. It fails if the relay's positions cannot be
// trusted, as after a reset of the sequence that the relay has not seen yet.
func (s *pass) isBehind(ctx context.Context, reader catalog.Reader, expired string) (behind bool, _ error) {
	if reader.Joining {
		return false, errors.New("it has not stored a checkpoint since the table was set up")
	}
	role, store := s.conn.Config().User, s.cfg.Progress.Store(reader.Relay, reader.Table)
	if err := cmp.Or(s.table.CheckPositions(role), reader.Table.CheckPositions(role)); err != nil {
		return false, err
	}
	err := s.transact(ctx, func(ctx context.Context) error {
		reason, err := s.cfg.Progress.Verify(ctx, s.conn, reader.Table, reader.Relay)
		if err != nil {
			return err
		}
		if reason != "" {
			return errors.New(reason)
		}
		behind, err = store.NextRowMeets(ctx, s.conn, reader.Table.SQL(), expired)
		return err
	})
	return behind, err
}

// ignoredSlots returns the unlisted slots that have no current progress row, so that the pruner cannot wait for them.
func (s *pass) ignoredSlots() []string {
	return slices.DeleteFunc(slices.Clone(s.unlistedSlots), func(slot string) bool {
		return slices.ContainsFunc(s.readers, func(r catalog.Reader) bool { return r.Relay == slot && r.NeedsRows() })
	})
}

// reportUnlisted exports the unlisted slots, and the unlisted relays for which expired rows stay.
func (s *pass) reportUnlisted() {
	names := slices.Concat(s.unlistedSlots, s.needs.behind)
	slices.Sort(names)
	names = slices.Compact(names)
	s.cfg.Metrics.unlisted.WithLabelValues(s.table.String()).Set(float64(len(names)))
	s.updateStatus(func(t *TableStatus) { t.UnlistedSlots = names })
	for _, slot := range s.ignoredSlots() {
		if s.once("unlisted " + s.table.String() + " " + slot) {
			s.log.Warn().Stringer("table", s.table.Name).Str("slot", slot).
				Msg("another slot may stream this table, and the pruner does not wait for it; " + otherSlotAdvice())
		}
	}
}
