package polling

import (
	"math"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

const (
	// maxProbes bounds the gaps that one read probes.
	maxProbes = 2048
)

// gapTracker decides which gaps a read has to probe, and which can be closed.
//
// It lists the table's writers after reads. A writer that is missing from one list can only
// hold positions above those that were known by then: its floor. So a gap that was found empty
// stays empty until a writer with a lower floor ends, and is closed when no such writer is left.
// One long transaction therefore keeps any number of gaps open at no cost per read.
type gapTracker struct {
	writers   []cursor.Writer
	floors    []int64 // of each writer
	known     int64   // highest position known at the last check
	empty     int64   // the gaps up to here were empty at the last check
	checkedAt time.Time
}

// probe is the part of the gaps that one read examines.
type probe struct {
	gaps    cursor.Ranges
	after   int64 // the gaps up to here are assumed to be still empty
	partial bool  // more gaps follow, so the read must not include new rows
}

// end returns the position up to which a read that is not full returns every row.
func (p probe) end() int64 {
	if p.partial {
		return p.gaps.Max()
	}
	return math.MaxInt64
}

func (g *gapTracker) plan(gaps cursor.Ranges) probe {
	if len(gaps) <= cursor.FewGaps {
		return probe{gaps: gaps}
	}
	rest := gaps.EndingAfter(g.empty)
	return probe{gaps: rest[:min(len(rest), maxProbes)], after: g.empty, partial: len(rest) > maxProbes}
}

// due reports whether the writers must be listed after a read.
func (g *gapTracker) due(gaps cursor.Ranges) bool {
	return len(gaps) > cursor.FewGaps || len(gaps) > 0 && time.Since(g.checkedAt) >= cursor.GapEvery
}

// update takes the writers that were listed after a read. The read returned every row from
// p.after to covered, and known is the highest position seen so far. If update returns false,
// the read may have missed an earlier row and must be repeated, to keep the order per key.
func (g *gapTracker) update(now []cursor.Writer, p probe, covered, known int64) bool {
	unchanged := g.known // nothing up to here was committed between the two checks
	floors := slices.Repeat([]int64{g.known}, len(now))
	matched := make([]bool, len(now))
	index := cursor.IndexWriters(now)
	for i, w := range g.writers {
		if at, open := index.Find(w); open {
			floors[at], matched[at] = min(floors[at], g.floors[i]), true
		} else {
			unchanged = min(unchanged, g.floors[i])
		}
	}
	for i, w := range now {
		if w.Prepared && !matched[i] { // it may be an earlier writer under a new id
			floors[i] = unchanged
		}
	}
	g.writers, g.floors, g.known, g.checkedAt = now, floors, known, time.Now()
	g.empty = min(unchanged, max(covered, p.after))
	return unchanged >= p.after
}

// closable returns the position up to which no open transaction can fill a gap.
func (g *gapTracker) closable() int64 {
	if len(g.floors) == 0 {
		return g.empty
	}
	return min(g.empty, slices.Min(g.floors))
}
