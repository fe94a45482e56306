package start

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/dbstate"
	"github.com/outbox-relay/outbox-relay/replication"
)

// selection returns the rows to read from a table. Without an explicit order, they are sorted
// by the position column if a sequence numbers it.
func (s *Snapshot) selection(ctx context.Context, t *Table) (replication.Selection, error) {
	chosen := s.chosen
	if chosen.OrderBy != "" || chosen.Position == "" {
		return chosen, nil
	}
	described, err := dbstate.Describe(ctx, s.conn, []dbstate.Relation{t.relation}, dbstate.Details{Position: chosen.Position})
	if err != nil {
		return chosen, err
	}
	if len(described) == 1 && described[0].Position.Meets(dbstate.ForSnapshot) {
		return chosen.ByPosition(chosen.Position), nil
	}
	return chosen, nil
}
