package source

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
)

// findPassedOver returns the tables that have rows below the position at which the setup lets the relay begin to poll, including
// those that cannot be polled yet. A first start needs a snapshot.mode of its own, whereas the setup's counts for a table that joins later.
func (s *Settings) findPassedOver(ctx context.Context, conn *pgx.Conn, state State, tables []*eligibility.Table) (filled []dbstate.Name, _ error) {
	for _, t := range tables {
		if t.Mode != string(progress.Polls) || !t.Fresh { // another relay may just have started, and moved that position
			continue
		}
		if t.SkipsRows && !state.Unstarted {
			continue
		}
		err := pgsession.Tx{ReadOnly: true, LockTimeout: 2 * time.Second}.Run(ctx, conn, func(ctx context.Context) error {
			found, err := t.MayHaveRowsUpTo(ctx, conn, s.Polling.Position, t.Done)
			if found {
				filled = append(filled, t.Name)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return filled, nil
}
