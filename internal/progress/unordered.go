package progress

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/schema"
)

// A row has no position if its table lacks the column, or if it is older than the column, which is then 0 or NULL.

// OrderWatch finds the first row of a table's snapshot that has no known order. It looks only at the rows that the snapshot
// reads anyway, so it can neither delay nor fail it.
type OrderWatch struct {
	position string // "" if the table has none
	column   int    // of the position in a row
	silent   bool
}

// WatchOrder returns the watch for the rows of a table. position is the column that sorts them, or "" if none does.
func WatchOrder(rel *schema.Relation, chosen dbstate.RowSelection, position string) *OrderWatch {
	w := &OrderWatch{position: position, column: rel.Index(position)}
	unpublished := position != "" && w.column < 0
	w.silent = chosen.OrderBy != "" || unpublished
	return w
}

// IsFirstUnordered reports that this row has no known order, and that none before it was reported.
func (w *OrderWatch) IsFirstUnordered(row []schema.Datum) bool {
	if w.silent {
		return false
	}
	w.silent = w.position == "" || row[w.column].Kind == schema.Null || string(row[w.column].Bytes) == "0"
	return w.silent
}

// Warn logs what IsFirstUnordered has found. The logger names the table.
func (w *OrderWatch) Warn(log *zerolog.Logger) {
	log.Warn().Msg("the snapshot includes rows without a known order, so a key may end on an old event. " + repair.OrderAdvice(w.position))
}

// The search for a row without a position only improves a message, so it must not hold that message back for long.
const (
	orderSearchTimeout = 3 * time.Second
	orderScanTimeout   = "1s"
)

// AdviseOrder completes a procedure that takes a snapshot, unless every row is known to have an order.
func AdviseOrder(ctx context.Context, c *Config, err error) error {
	return repair.AdviseOrder(err, func() string { return OrderAdvice(ctx, c) })
}

// OrderAdvice returns repair.OrderAdvice for the outboxes, or "" if every row is known to have an order.
func OrderAdvice(ctx context.Context, c *Config) string {
	if c.Selection.OrderBy != "" || c.Tables.None {
		return ""
	}
	var position string // stays empty unless every outbox has it
	needed, err := pgsession.Query(ctx, c.Dial, orderSearchTimeout, func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		tables, err := Outboxes(ctx, conn, c, dbstate.Details{Position: c.Position})
		if err != nil {
			return false, err
		}
		for _, t := range tables {
			if !t.Position.Meets(dbstate.ForSnapshot) {
				return true, nil
			}
		}
		position = c.Position
		return hasRowWithoutPosition(ctx, conn, tables, position)
	})
	if err == nil && !needed {
		return ""
	}
	return repair.OrderAdvice(position)
}

func hasRowWithoutPosition(ctx context.Context, conn *pgx.Conn, tables []*dbstate.Table, position string) (found bool, err error) {
	column := pgsession.Quote(position)
	search := pgsession.Tx{ReadOnly: true, Settings: pgsession.Settings{"statement_timeout": orderScanTimeout, "row_security": "off"}}
	err = search.Run(ctx, conn, func(ctx context.Context) error {
		for _, t := range tables {
			sql := "SELECT EXISTS (SELECT FROM " + t.SQL() + " WHERE " + column + " = 0 OR " + column + " IS NULL)"
			if err := conn.QueryRow(ctx, sql).Scan(&found); err != nil || found {
				return err
			}
		}
		return nil
	})
	return found, err
}
