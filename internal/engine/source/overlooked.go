package source

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// warnAboutOverlookedTables names the tables that may be the real outbox. A wrong name in
// table.include.list otherwise looks like a healthy relay without events.
func (m *Manager) warnAboutOverlookedTables(ctx context.Context) {
	lists := &m.cfg.Replication.Tables
	if lists.None {
		return
	}
	err := m.cfg.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		selection, err := dbstate.Select(ctx, conn, lists, m.cfg.Polling.Progress)
		if err != nil {
			return err
		}
		tables, err := selection.Overlooked(ctx, conn, m.cfg.Polling.Name, false)
		for _, t := range tables {
			m.cfg.Log.Warn().Stringer("table", t.Name).
				Msg("a table looks like an outbox but is not relayed; if the application writes events to it, add it to table.include.list")
		}
		return err
	})
	if err != nil {
		m.cfg.Log.Debug().Err(err).Msg("cannot look for other outbox tables")
	}
}
