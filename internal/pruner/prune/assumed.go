package prune

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// RelayedTables is the relay's table.include.list.
type RelayedTables struct {
	Names    []dbstate.Name
	Patterns []Pattern
}

// selectTargets finds the tables of a round. If the configured outbox was only assumed and does not exist,
// the relay's tables are pruned instead. If it does exist, the relay's other tables grow, which is reported.
func (r *round) selectTargets(ctx context.Context, conn *pgx.Conn) ([]target, error) {
	relations, err := catalog.ListRelations(ctx, conn)
	if err != nil {
		return nil, err
	}
	own, err := r.cfg.findTargets(ctx, conn, relations, r.warnNotOutbox)
	if err != nil || r.cfg.Fallback == nil {
		return own, err
	}
	wider := r.cfg
	wider.Tables, wider.Matching.Patterns, wider.Matching.RelaysList = r.cfg.Fallback.Names, r.cfg.Fallback.Patterns, true
	// If the relay names the missing outbox too, it has been dropped or renamed. That must not expose other tables to deletion.
	if slices.ContainsFunc(own, func(t target) bool { return !t.inbox && t.table == nil && !slices.Contains(wider.Tables, t.name) }) {
		return wider.findTargets(ctx, conn, relations, r.warnNotOutbox)
	}
	relayed, err := wider.findTargets(ctx, conn, relations, func(dbstate.Name) {})
	if err != nil {
		return nil, err
	}
	for _, t := range relayed {
		if t.table == nil || slices.ContainsFunc(own, func(o target) bool { return o.name == t.name }) {
			continue
		}
		r.unpruned = append(r.unpruned, t.name)
		if r.once("unpruned " + t.name.String()) {
			r.log.Warn().Stringer("unpruned_table", t.name).Msg("a relayed table is never pruned, so it grows; " + unprunedAdvice)
		}
	}
	return own, nil
}

const unprunedAdvice = "list the tables to prune in the Helm value pruner.options.table.include.list"
