package source

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// FindUnusedRows returns the name of the progress rows of a migration that this relay may take over, or "".
// If it cannot tell, it sets facts.StateErr.
func (s *Settings) FindUnusedRows(ctx context.Context, facts *Facts) (name string) {
	if !facts.modeKnown() || facts.State.SlotRecorded || facts.State.Recorded != progress.NoMode {
		return ""
	}
	name, facts.StateErr = pgsession.Query(ctx, s.Polling.Dial, queryTimeout, func(ctx context.Context, conn *pgx.Conn) (string, error) {
		return progress.FindUnused(ctx, conn, s.Polling, s.Replication.Publication)
	})
	return name
}

// WithRowsOf returns the settings with which Read sees the database as it will be once the relay has taken over some rows.
func (s Settings) WithRowsOf(name string) Settings {
	s.Polling = new(*s.Polling)
	s.Polling.Name, s.Replication.ProgressName = name, name
	return s
}

// takeOverMigration reports whether the facts are outdated, because this relay or another has taken over a migration's rows.
func (m *Manager) takeOverMigration(ctx context.Context, facts *Facts) bool {
	unused := m.cfg.FindUnusedRows(ctx, facts)
	if unused == "" {
		return false
	}
	facts.StateErr = m.cfg.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		taken, err := progress.StoreOf(m.cfg.Polling).TakeOver(ctx, conn, unused)
		if taken {
			m.cfg.Log.Info().Str("printed_for", unused).Msg("took over the unused progress rows of a migration")
		}
		return err
	})
	return facts.StateErr == nil
}
