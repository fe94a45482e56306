package check

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Unsent has the warnings about what the application seems to write, but the options leave out.
type Unsent struct {
	Tables  []Finding
	Headers []Finding
}

// FindUnsent runs the checks whose warnings -setup repeats. After an error, it returns those that it has found.
func FindUnsent(ctx context.Context, c Config) (Unsent, error) {
	if c.Replication.Tables.None {
		return Unsent{}, nil
	}
	tables, headers := notes{Config: &c}, notes{Config: &c}
	err := pgsession.WithConn(ctx, c.Polling.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		selection, err := dbstate.Select(ctx, conn, &c.Replication.Tables)
		if err != nil {
			return err
		}
		return errors.Join(tables.overlooked(ctx, conn, selection), headers.headers(ctx, conn, selection.Selected),
			tables.changedPosition(ctx, conn))
	})
	return Unsent{Tables: tables.warnings(), Headers: headers.warnings()}, err
}

func (n *notes) warnings() []Finding {
	return slices.DeleteFunc(n.found, func(f Finding) bool { return f.Level != Warning })
}
