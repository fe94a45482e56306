package prune

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// An observed age is that of a row's transaction, which no index covers. So each mark also stores the highest position
// at its time, and the index on the position finds the pages with expired rows. Whether a row is deleted never depends
// on that position. If it is too low, a row stays until the next mark expires.

const (
	// planPositions is the number of positions that one step of a plan reads.
	planPositions = 2048
	// maxPlanRows bounds the rows of that step. They can be more, because all rows that predate the column have position 0.
	maxPlanRows = 20_000
)

// positions describes the table as far as a search by position needs it.
func (s *pass) positions() *cursor.Table {
	return &cursor.Table{Name: s.table.Name, Position: s.cfg.Progress.Column}
}

// byPosition is transact for queries that must use the index on the position, whatever the statistics say.
func (s *pass) byPosition(ctx context.Context, do func(context.Context) error) error {
	return s.transact(ctx, func(ctx context.Context) error {
		if _, err := s.conn.Exec(ctx, "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off"); err != nil {
			return fmt.Errorf("configure the planner: %w", err)
		}
		return do(ctx)
	})
}

// boundMark stores the highest position in the mark that this pass has just added.
func (s *pass) boundMark(ctx context.Context) error {
	if s.rowTime != nil || !s.table.PositionIndexed {
		return nil
	}
	highest, known, err := s.highestPosition(ctx)
	if known {
		s.ledger.Marks[len(s.ledger.Marks)-1].Highest = &proof.Position{Column: s.cfg.Progress.Column, Value: highest}
	}
	return err
}

// highestPosition returns a bound on the positions of the rows from before the mark.
func (s *pass) highestPosition(ctx context.Context) (highest int64, known bool, _ error) {
	for _, row := range s.progress { // its relay has delivered them all
		highest = max(highest, row.Done)
	}
	if len(s.progress) > 0 {
		return highest, true, nil
	}
	var slow bool
	err := s.byPosition(ctx, func(ctx context.Context) (err error) {
		slow, err = cursor.UnlessSlow(ctx, s.conn, func() error {
			return s.conn.QueryRow(ctx, s.positions().SQL(`SELECT coalesce(max($position), 0)::int8 FROM $outbox`)).Scan(&highest)
		})
		return err
	})
	switch {
	case isLocked(err): // a later mark's position is a bound too
		return 0, false, nil
	case err != nil:
		return 0, false, fmt.Errorf("read the highest position of %s: %w", s.table.Name, err)
	}
	return highest, !slow, nil
}

// planByPosition returns the first page of each step of the walk that has expired rows. planned is
// false if the positions cannot tell.
func (s *pass) planByPosition(ctx context.Context, leaves []uint32, width int) (starts []int, planned bool, _ error) {
	if s.rowTime != nil || !s.table.PositionIndexed {
		return nil, false, nil
	}
	highest, known := s.ledger.HighestBefore(s.until, s.cfg.Progress.Column)
	if !known {
		return nil, false, nil
	}
	found, pace := map[int]bool{}, newPacer()
	for window := (cursor.Range{Lo: math.MinInt64, Hi: 0}); ; {
		pages, rows, err := s.expiredPages(ctx, window, leaves, width)
		if sqlstate.Is(err, sqlstate.QueryCanceled) || rows > maxPlanRows {
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
		for _, page := range pages {
			found[page] = true
		}
		passed := window.Hi
		if rows == 0 && passed < highest {
			if passed, err = s.skipVacant(ctx, cursor.Range{Lo: passed + 1, Hi: highest}); err != nil {
				return nil, false, err
			}
		}
		if passed >= highest {
			return slices.Sorted(maps.Keys(found)), true, nil
		}
		window = cursor.Range{Lo: passed + 1, Hi: passed + min(planPositions, highest-passed)}
		if err := pace.step(ctx, s.pause); err != nil {
			return nil, false, err
		}
	}
}

// expiredPages returns the first pages of the steps that have a window's expired rows, and the number of rows that it has read.
func (s *pass) expiredPages(ctx context.Context, window cursor.Range, leaves []uint32, width int) (pages []int, rows int, _ error) {
	sql := s.positions().SQL(`SELECT array_agg(DISTINCT page / $4::int8 * $4::int8) FILTER (WHERE expired), count(*) FROM (
		SELECT (ctid::text::point)[0]::int8, tableoid = ANY ($3) AND $aged FROM $outbox
		WHERE $position BETWEEN $1::int8 AND $2::int8 LIMIT $5::int8) found(page, expired)`, "$aged", s.aged)
	err := s.byPosition(ctx, func(ctx context.Context) error {
		return s.conn.QueryRow(ctx, sql, window.Lo, window.Hi, leaves, width, maxPlanRows+1).Scan(&pages, &rows)
	})
	if err != nil {
		return nil, 0, fmt.Errorf("find the expired rows of %s: %w", s.table.Name, err)
	}
	return pages, rows, nil
}

// skipVacant takes one step over positions that were pruned earlier, and returns the last of them.
func (s *pass) skipVacant(ctx context.Context, in cursor.Range) (last int64, _ error) {
	err := s.byPosition(ctx, func(ctx context.Context) (err error) {
		last, _, err = s.positions().SearchUp(ctx, s.conn, in)
		return err
	})
	return last, err
}
