package start

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// selection returns the rows to read from a table. Without an explicit order, they are sorted
// by the position column if a sequence numbers it. That column is then returned too.
func (s *Snapshot) selection(ctx context.Context, t *Table) (_ dbstate.RowSelection, position string, _ error) {
	chosen := s.chosen
	if chosen.OrderBy != "" {
		return chosen, "", nil
	}
	numbered, err := allNumbered(ctx, s.conn, chosen.Position, []Table{*t})
	if numbered {
		return chosen.ByPosition(chosen.Position), chosen.Position, err
	}
	return chosen, "", err
}

func (f *Facts) readOrder(ctx context.Context, conn *pgx.Conn, cfg *Config) (err error) {
	f.numbered, err = allNumbered(ctx, conn, cfg.Selection.Position, f.outboxes())
	return err
}

func allNumbered(ctx context.Context, conn *pgx.Conn, position string, tables []Table) (bool, error) {
	if position == "" {
		return false, nil
	}
	described, err := dbstate.Describe(ctx, conn, relationsOf(tables), dbstate.Details{Position: position})
	unnumbered := func(t *dbstate.Table) bool { return !t.Position.Meets(dbstate.ForSnapshot) }
	return len(described) > 0 && !slices.ContainsFunc(described, unnumbered), err
}
