package source

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// rejectedFunctions tries the functions that a relay in this state may call.
func rejectedFunctions(ctx context.Context, conn *pgx.Conn, state State) []error {
	functions := slices.Clone(dbstate.CommonFunctions)
	if state.Requested != progress.Polls || state.Current() != progress.Polls {
		functions = append(functions, dbstate.StreamFunctions...)
		if state.Recover {
			functions = append(functions, dbstate.CheckpointFunctions...)
		}
	}
	return dbstate.RejectedFunctions(ctx, conn, functions)
}

// warnAboutFunctions logs each rejected function once. That does not stop the relay, which may never need the function.
func (m *Manager) warnAboutFunctions(rejected []error) {
	for _, err := range rejected {
		if !slices.Contains(m.warnedFunctions, err.Error()) {
			m.warnedFunctions = append(m.warnedFunctions, err.Error())
			m.cfg.Log.Warn().Err(err).Msg("a PostgreSQL function is unavailable")
		}
	}
}
