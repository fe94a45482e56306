package source

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// warnAboutTables names the mistakes with which a relay looks healthy: a payload that is a large object, a position
// that is running out, and a table that may be the real outbox, but is not in table.include.list.
func (m *Manager) warnAboutTables(ctx context.Context) {
	lists := &m.cfg.Replication.Tables
	if lists.None {
		return
	}
	err := m.cfg.withConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		selection, err := dbstate.Select(ctx, conn, lists)
		if err != nil {
			return err
		}
		largeObjects, err := selection.LargeObjectPayloads(ctx, conn, m.cfg.PayloadColumn)
		if err != nil {
			return err
		}
		for _, problem := range largeObjects {
			m.cfg.Log.Warn().Err(problem).Msg("the payload column refers to a large object")
		}
		runningOut, positionErr := selection.PositionsRunningOut(ctx, conn, m.cfg.Polling.Position)
		for _, problem := range runningOut {
			m.cfg.Log.Warn().Err(problem).Msg("more than half of the position column's range is used")
		}
		tables, err := selection.Overlooked(ctx, conn, m.cfg.Polling.Name, false)
		for _, t := range tables {
			m.cfg.Log.Warn().Stringer("table", t.Name).
				Msg("a table looks like an outbox but is not relayed; if the application writes events to it, add it to table.include.list")
		}
		return errors.Join(positionErr, err)
	})
	newMonitorLog(m.cfg.Log, "cannot examine the outbox tables", "").observe(err)
}
