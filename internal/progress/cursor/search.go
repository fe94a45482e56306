package cursor

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// A deleted row stays in the index until VACUUM removes it, which any older snapshot prevents. To show that a range
// of positions is empty, PostgreSQL visits each of those dead entries, and LIMIT does not count them. After a large
// cleanup, one query over the pruned positions would outlast its deadline in every session.
//
// So such a range is searched in steps. A step probes windows of positions until it has read stepBuffers. The
// windows grow while they are cheap, so that a single step crosses any range that has been vacuumed.
const (
	stepBuffers = 400
	stepProbes  = 16

	firstWindow  = 2048 // positions
	windowGrowth = 16
	windowRanges = 1024

	// narrowRange is the number of positions of a range that may be probed without steps.
	narrowRange = 1000
)

// Split divides a set into the highest positions of each range, which one query may probe, and
// the rest, which needs SearchDown. Late rows are most likely among the former.
func (s Ranges) Split() (narrow, wide Ranges) {
	for _, r := range s {
		cut := max(r.Lo, r.Hi-narrowRange+1)
		wide.Add(Range{r.Lo, cut - 1})
		narrow.Add(Range{cut, r.Hi})
	}
	return narrow, wide
}

// SearchDown takes one step of a search for rows that meet an SQL condition. It returns the position of
// the lowest one that the step has found, or 0, and the positions that remain to be searched, which include it.
// It must run in a transaction.
//
// The search descends because the rows that were pruned last have the highest positions. So it meets
// their dead entries while its windows are still small.
func (t *Table) SearchDown(ctx context.Context, conn *pgx.Conn, among Ranges, condition string) (found int64, rest Ranges, _ error) {
	rest = among
	var lowest Ranges // the last window that had a row
	err := t.step(ctx, conn, condition, func(size int64) Ranges { return among.highest(size) }, func(window Ranges, occupied bool) bool {
		among = among.Within(1, window[0].Lo-1)
		if occupied {
			lowest = window
		} else if lowest == nil {
			rest = among
		}
		return len(among) > 0
	})
	if err == nil {
		found, err = t.lowestRowWhere(ctx, conn, lowest, condition)
	}
	return found, rest, err
}

// SearchUp takes one step of a search for the lowest row in a range. It returns the position up to which the
// range is empty, and whether the search is complete. It must run in a transaction.
func (t *Table) SearchUp(ctx context.Context, conn *pgx.Conn, in Range) (emptyTo int64, complete bool, _ error) {
	var lowest Ranges
	next := func(size int64) Ranges { return Ranges{in}.Lowest(size) }
	err := t.step(ctx, conn, "true", next, func(window Ranges, occupied bool) bool {
		if occupied {
			lowest = window
			return false
		}
		in.Lo = window.Max() + 1
		return in.Len() > 0
	})
	if err != nil {
		return 0, false, err
	}
	found, err := t.LowestRow(ctx, conn, lowest)
	if found != 0 {
		return found - 1, true, nil
	}
	return in.Lo - 1, in.Len() <= 0, err
}

// step probes the windows that next returns, until probed returns false or the step has read enough.
func (t *Table) step(ctx context.Context, conn *pgx.Conn, condition string,
	next func(size int64) Ranges, probed func(window Ranges, occupied bool) bool,
) error {
	size, spent, more := int64(firstWindow), int64(0), true
	probeNext := func() error {
		window := next(size)
		if more = len(window) > 0; !more {
			return nil
		}
		occupied, buffers, err := t.probe(ctx, conn, window, condition)
		if err != nil {
			return err
		}
		spent += buffers
		more = probed(window, occupied) && spent < stepBuffers
		size = nextWindowSize(window.Count(), buffers)
		return nil
	}
	// The first window has no timeout, so that the search advances on a slow server too.
	if err := probeNext(); err != nil || !more {
		return err
	}
	// A window that has grown over empty positions may reach millions of dead entries.
	_, err := UnlessSlow(ctx, conn, func() (err error) {
		for probes := 1; err == nil && more && probes < stepProbes; probes++ {
			err = probeNext()
		}
		return err
	})
	return err
}

// nextWindowSize aims at half of a step's buffers, given the cost of the last window.
func nextWindowSize(size, buffers int64) int64 {
	const largest = 1 << 62
	growth := min(windowGrowth, stepBuffers/2/float64(max(buffers, 1)))
	return int64(min(max(growth*float64(size), firstWindow), largest))
}

// probe reports whether a window has a row, and how many buffers it took to find out. Only EXPLAIN
// reveals the cost of dead entries.
func (t *Table) probe(ctx context.Context, conn *pgx.Conn, window Ranges, condition string) (occupied bool, buffers int64, _ error) {
	var explained []struct{ Plan planNode }
	err := conn.QueryRow(ctx, `EXPLAIN (ANALYZE, BUFFERS, TIMING OFF, COSTS OFF, FORMAT JSON) SELECT `+
		t.SQL(firstRowsSQL, "$condition", condition)+` LIMIT 1`, string(window.Multirange())).Scan(&explained)
	if err != nil {
		return false, 0, fmt.Errorf("search the pruned positions of %s: %w", t.Name, err)
	}
	if len(explained) != 1 || explained[0].Plan.Rows == nil {
		return false, 0, fmt.Errorf("search the pruned positions of %s: EXPLAIN reported no row count", t.Name)
	}
	plan := explained[0].Plan
	return *plan.Rows > 0, plan.scanBuffers(), nil
}

// planNode is a node in the output of EXPLAIN.
type planNode struct {
	Relation string   `json:"Relation Name"`
	Rows     *float64 `json:"Actual Rows"`
	Loops    int64    `json:"Actual Loops"`
	Hit      int64    `json:"Shared Hit Blocks"`
	Read     int64    `json:"Shared Read Blocks"`
	Plans    []planNode
}

// scanBuffers omits the buffers that a scan needs to descend the index. Otherwise no window
// would be cheap in a table with many partitions.
func (n planNode) scanBuffers() (buffers int64) {
	const descent = 5
	if n.Relation != "" {
		return max(0, n.Hit+n.Read-descent*n.Loops)
	}
	for _, child := range n.Plans {
		buffers += child.scanBuffers()
	}
	return buffers
}

// Lowest returns the set's lowest positions: at most size of them, in a bounded number of ranges.
func (s Ranges) Lowest(size int64) (part Ranges) {
	for _, r := range s[:min(len(s), windowRanges)] {
		taken := min(r.Len(), size)
		part.Add(Range{r.Lo, r.Lo + taken - 1})
		size -= taken
	}
	return part
}

// highest is Lowest for the other end.
func (s Ranges) highest(size int64) Ranges {
	for i := len(s) - 1; i >= 0; i-- {
		taken := min(s[i].Len(), size)
		if size -= taken; size == 0 || i == 0 || len(s)-i == windowRanges {
			return s.Within(s[i].Hi-taken+1, s.Max())
		}
	}
	return nil
}
