package verify

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
)

// selection is the Source for some rows of a Database.
type selection struct {
	*Database
	conditions map[string]string // by table name
	sorted     bool              // -verify needs no order, because it has the ranks
}

// Where implements Tables.
func (d *Database) Where(conditions map[string]string) Source {
	return selection{Database: d, conditions: conditions, sorted: true}
}

// selected returns the rows that meet the audit's own condition.
func (d *Database) selected() Source {
	conditions := map[string]string{}
	for _, t := range d.tables {
		conditions[t.Name] = d.cfg.Replication.Selection.Where
	}
	return selection{Database: d, conditions: conditions}
}

// Scan implements Source.
func (d *Database) Scan(ctx context.Context, visit func(*Row) error) error {
	return d.selected().Scan(ctx, visit)
}

// Estimate implements Source.
func (d *Database) Estimate(ctx context.Context) (int, error) { return d.selected().Estimate(ctx) }

func (s selection) Scan(ctx context.Context, visit func(*Row) error) error {
	for _, t := range s.tables {
		t.scanned = noPositions
		if _, included := s.conditions[t.Name]; included {
			t.scanned = allPositions
		}
	}
	return s.eachTable(func(t *sourceTable, rows dbstate.RowSelection) error {
		if s.sorted {
			rows.OrderBy = t.orderBy()
		}
		ranks := noPositions
		err := s.scanTable(ctx, t, rows, func(row *Row) error {
			ranks = positionRange{first: min(ranks.first, row.Rank), last: max(ranks.last, row.Rank)}
			return visit(row)
		})
		if t.OrderBy == "" && t.PositionColumn != "" { // the ranks are the positions
			t.scanned = ranks
		}
		return err
	})
}

// Estimate asks PostgreSQL's planner.
func (s selection) Estimate(ctx context.Context) (total int, err error) {
	err = s.eachTable(func(t *sourceTable, rows dbstate.RowSelection) error {
		var explained []struct {
			Plan struct {
				Rows float64 `json:"Plan Rows"`
			}
		}
		if err := s.snapshot.Conn().QueryRow(ctx, "EXPLAIN (FORMAT JSON) SELECT FROM "+t.from+rows.SQL("")).Scan(&explained); err != nil {
			return replication.Reading(t.rel, err)
		}
		for _, e := range explained {
			total += int(e.Plan.Rows)
		}
		return nil
	})
	return total, err
}

func (s selection) eachTable(do func(*sourceTable, dbstate.RowSelection) error) error {
	for _, t := range s.tables {
		condition, included := s.conditions[t.Name]
		if !included {
			continue
		}
		err := do(t, dbstate.RowSelection{Where: condition})
		if errclass.Of(err) == errclass.Human && errors.As(err, new(*pgconn.PgError)) {
			return errclass.Configuration.Problem("condition", "%w; check the condition and -snapshot.order.by", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
