package cursor

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Descent is the search for the highest remaining rows, after so many of the newest were deleted that an observation
// does not reach them. Those rows show whether the sequence was set back, and the positions above them may yet be
// reused. Dead rows can make the search long, so it takes steps, and new rows are read between them.
//
// The zero value means that there is nothing to search.
type Descent struct {
	// From is the highest position that remains to be examined.
	From int64 `json:"from"`
	// Since precedes any row that reuses a position. The cursor's own horizon moves on during the search.
	Since Horizon `json:"since"`
}

// Pending reports whether the search needs another step.
func (d Descent) Pending() bool { return d.From > 0 }

// Join returns a search that finds all that either would. d must be the older one.
func (d Descent) Join(later Descent) Descent {
	if !d.Pending() {
		return later
	}
	return Descent{From: max(d.From, later.From), Since: d.Since}
}

// Descent returns the search that the observation leaves to do. The observation must have been made with c.
func (o *Observation) Descent(c *Cursor, verified Horizon) Descent {
	if c.Anchor == nil || len(o.Rows) >= int(Shallow) && o.Rows[Shallow-1].Position >= o.Floor {
		return Descent{}
	}
	if o.HasAnchor() { // it vouches for the rows that exist now, which may have been updated
		verified = o.Now
	}
	return Descent{From: c.covered(Range{1, o.Floor - 1}).Max(), Since: verified}
}

// DescentStep is the result of Table.Descend.
type DescentStep struct {
	Rest   Descent
	Pruned Ranges // covered positions that have lost their row
	Reset  *Reset
}

const descendSQL = `SELECT json_build_object(
	'rows', (SELECT json_agg(newest) FROM (SELECT found.* FROM unnest($1::text::int8multirange) r,
		LATERAL (SELECT $position AS position, xmin::text AS xid FROM $outbox
			WHERE $position >= lower(r) AND $position < upper(r) ORDER BY 1 DESC LIMIT $2::int8) found
		ORDER BY 1 DESC LIMIT $2::int8) newest),
	'last', ` + lastOrUnreadableSQL + `,
	'now', json_build_object('next', pg_snapshot_xmax(pg_current_snapshot())::text))`

// Descend takes one small step of a search. That completes it if the positions above the remaining rows are already skipped.
func (t *Table) Descend(ctx context.Context, conn *pgx.Conn, c *Cursor, d Descent) (step DescentStep, err error) {
	rest := c.covered(Range{1, min(d.From, c.Done)})
	window := rest.highest(firstWindow)
	if len(window) == 0 {
		return step, nil
	}
	var seen Observation
	if err := conn.QueryRow(ctx, t.SQL(descendSQL), string(window.Multirange()), int64(Shallow)).Scan(&seen); err != nil {
		return step, fmt.Errorf("look for the highest remaining rows of %s: %w", t.Name, err)
	}
	// The rows are judged like those below an anchor that was deleted.
	below := Cursor{Done: window.Max(), Gaps: c.Gaps, Skipped: c.Skipped, Anchor: &Anchor{Position: window.Max() + 1}}
	if len(seen.Rows) > 0 {
		if step.Reset, err = t.Check(ctx, conn, &below, d.Since, &seen); step.Reset != nil || err != nil {
			return step, err
		}
	}
	hi := window.Max()
	for _, r := range seen.Rows {
		step.Pruned.Add(window.Within(r.Position+1, hi)...)
		hi = r.Position - 1
	}
	if len(seen.Rows) == int(Shallow) {
		return step, nil
	}
	step.Pruned.Add(window.Within(1, hi)...)
	step.Rest = Descent{From: rest.Within(1, window[0].Lo-1).Max(), Since: d.Since}
	return step, nil
}

// DescendFar is Descend, followed by a step of SearchDown over the empty positions. It must run in a transaction.
func (t *Table) DescendFar(ctx context.Context, conn *pgx.Conn, c *Cursor, d Descent) (DescentStep, error) {
	step, err := t.Descend(ctx, conn, c, d)
	if err != nil || !step.Rest.Pending() {
		return step, err
	}
	rest := c.covered(Range{1, step.Rest.From})
	_, unsearched, err := t.SearchDown(ctx, conn, rest, "true")
	step.Pruned.Add(rest.Within(unsearched.Max()+1, step.Rest.From)...)
	step.Rest.From = unsearched.Max()
	return step, err
}
