package polling

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// The first read of a table passes over the rows that predate its setup, unless they are wanted. If nobody has chosen that, the
// table is withheld instead: its progress row stays as it is, the other tables are polled, and no switch to replication completes.

// withholdIfUndecided must run in a transaction.
func (s *Source) withholdIfUndecided(ctx context.Context, o *outbox, row *progress.Row) error {
	if !s.asks || !row.Fresh || row.State.SkipsRows {
		return nil
	}
	found, err := o.MayHaveRowsUpTo(ctx, s.conn, s.cfg.Position, row.Done)
	if found {
		o.withheld.Store(true)
		choice := progress.AskAboutWithheld([]dbstate.Name{o.Name}, s.untilSlot)
		o.log.Error().Err(choice).Str("reason", progress.AboutExistingRows).Msg(progress.AwaitsChoiceMessage)
	}
	return err
}

// Choice returns the question about the existing rows of the withheld tables, or nil. It is safe for concurrent use.
func (s *Source) Choice() error {
	var withheld []dbstate.Name
	for _, o := range *s.published.Load() {
		if o.withheld.Load() {
			withheld = append(withheld, o.Name)
		}
	}
	return progress.AskAboutWithheld(withheld, s.untilSlot)
}
