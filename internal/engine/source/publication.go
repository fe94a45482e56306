package source

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// requirePublished keeps a recovery polling while the stream would leave out rows or columns of its tables.
//
// If rows have bypassed the slot, it also advances the slot, whose events polling delivers. So no WAL
// accumulates, and the next stream starts after the rows that it could not decode.
func (s *Settings) requirePublished(ctx context.Context) error {
	if !s.Recover {
		return nil
	}
	config := s.AfterPolling()
	facts, err := start.Look(ctx, config) // first, so that the tables are still polled after facts.End
	if err != nil {
		return err
	}
	var polled []uint32
	var bypassed bool
	err = s.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
		polled, bypassed, err = progress.StoreOf(s.Polling).Polled(ctx, conn)
		return err
	})
	if err != nil {
		return err
	}
	err = unpublished(&config, *facts, polled)
	needsSlot := func(t start.Table) bool { return t.Chosen && t.Published && !slices.Contains(polled, t.OID) }
	switch {
	case !bypassed || facts.Slot == nil || slices.ContainsFunc(facts.Tables, needsSlot):
		return err
	case facts.Slot.Active: // usually a standby that has not noticed the recovery yet
		return cmp.Or(err, errclass.Transient.Problem(repair.ReasonSlotActive,
			"replication slot %q is in use by backend %d, so it cannot be advanced past the polled events yet", config.Slot, facts.Slot.ActivePID))
	}
	return errors.Join(err, start.Advance(ctx, &config.Config, facts.End))
}

// unpublished returns why new rows of some of the given tables would not reach the slot whole, or nil.
func unpublished(config *start.Config, facts start.Facts, tables []uint32) (err error) {
	if facts.Publication == nil && facts.Slot != nil { // a migration that has dropped it would fail to create it again
		return droppedPublication(config.Publication, start.PublicationSQL(config, &facts))
	}
	facts.Tables = slices.DeleteFunc(slices.Clone(facts.Tables), func(t start.Table) bool { return !slices.Contains(tables, t.OID) })
	for _, problem := range start.Decide(config, &facts, &start.Memory{HadSlot: true}).Problems {
		switch errclass.Reason(problem.Err) {
		case repair.ReasonPublicationShape, repair.ReasonTableKind, repair.ReasonTableColumns:
			err = errors.Join(err, problem.Err)
		}
	}
	return err
}
