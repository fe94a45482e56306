package source

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// FindDeleting returns the evidence that a writer deletes its rows right after their INSERT, or nil.
func (s *Settings) FindDeleting(ctx context.Context) (found *progress.Deleting, err error) {
	err = s.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
		found, err = s.findDeleting(ctx, conn)
		return err
	})
	return found, err
}

func (s *Settings) findDeleting(ctx context.Context, conn *pgx.Conn) (*progress.Deleting, error) {
	found, err := progress.FindDeleting(ctx, conn, s.Polling, s.PrunerState)
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether the writers keep their rows: %w", err)
	}
	return found, nil
}

// readsTables reports whether delivery depends on the rows in the tables, now or after a lost slot.
func (s State) readsTables() bool { return s.involvesPolling() || s.Recover }

// deletedRows warns if the relay would rely on rows that the writers seem to delete.
func (a *assessment) deletedRows() {
	state, found := a.facts.State, a.facts.Deleting
	if !state.readsTables() {
		return
	}
	a.add(AboutDeletedRows, Harmless, a.facts.DeletingErr)
	if found == nil {
		return
	}
	const untilSlot = "polling would miss them until the relay has a slot: stop those writers until it " + repair.ModeSignal
	switch {
	case state.Requested == progress.Polls:
		a.add(AboutDeletedRows, Risky, found.Explain("so polling would lose them"))
	case !state.Recover:
		a.add(AboutDeletedRows, Risky, fmt.Errorf("%w, and %s (see %s)", found, untilSlot, repair.DeletingWritersGuide))
	case state.Current() == progress.Polls:
		a.add(AboutDeletedRows, Risky, found.Explain("so slot recovery cannot send them, and "+untilSlot))
	default:
		a.add(AboutDeletedRows, Risky, found.Explain("so delivery would not survive a failover: slot recovery cannot send them"))
	}
}

// warnAboutDeletedRows logs the verdict's warning once, before the first source opens.
func (m *Manager) warnAboutDeletedRows(verdict *Verdict) {
	err := verdict.About(AboutDeletedRows)
	switch {
	case err == nil || m.warnedDeleting:
	case progress.IsDeleting(err):
		m.warnedDeleting = true
		m.cfg.Log.Warn().Err(err).Msg("polling and slot recovery miss the events of writers that delete their rows")
	default:
		m.cfg.Log.Info().Err(err).Msg("the check for deleted rows was skipped")
	}
}
