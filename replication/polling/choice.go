package polling

import (
	"context"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// The first read of a table passes over the rows that predate its setup, unless they are wanted. If nobody has chosen that, the
// table is withheld instead: its progress row stays as it is, the other tables are polled, and no switch to replication completes.

// withholdIfUndecided must run in a transaction.
func (s *Source) withholdIfUndecided(ctx context.Context, o *outbox, row *progress.Row) error {
	if !s.asks || !row.Fresh || row.State.SkipsRows {
		return nil
	}
	found, err := o.MayHaveRows(ctx, s.conn, fmt.Sprintf("%s <= %d", pgsession.Quote(s.cfg.Position), row.Done))
	if found {
		o.withheld.Store(true)
		o.log.Error().Err(s.chooseSnapshotMode([]dbstate.Name{o.Name})).Str("reason", progress.AboutExistingRows).Msg(progress.AwaitsChoiceMessage)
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
	if len(withheld) == 0 {
		return nil
	}
	return s.chooseSnapshotMode(withheld)
}

func (s *Source) chooseSnapshotMode(tables []dbstate.Name) error {
	choice := progress.ChooseSnapshotMode(tables)
	choice.Details = []string{"The new rows of such a table wait until you choose and restart the relay"}
	if s.untilSlot {
		choice.Details = append(choice.Details, "Until then, the relay keeps polling, and its slot retains WAL")
	}
	return choice.Problem()
}
