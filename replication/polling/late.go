package polling

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/replication"
)

const (
	sweepEvery = 500 * time.Millisecond
	// sweepRanges and sweepPositions bound what one step of a sweep probes or reads.
	sweepRanges    = 1024
	sweepPositions = 16_384
	// widePassEvery is the shortest interval between the starts of two passes over the wide ranges.
	widePassEvery = 5 * time.Second
	// sweepShare limits sweeping to one part in this many of the relay's time.
	sweepShare = 20
	// recentRanges is the number of skipped ranges that every read probes.
	recentRanges = 32
)

// sweep cycles through the skipped positions in search of late rows. No lock announces such a
// row, because its number was fetched in an earlier transaction. The zero value starts a
// complete pass over the narrow ranges, which precedes any other read.
type sweep struct {
	after      int64 // where the next step begins
	background bool  // the first pass is complete
	requested  bool  // another one is needed
	nextAt     time.Time
	wide       wideSearch
	runFrom    int64 // late rows were found from this position on, and precede any other read; 0 if none were
}

// wideSearch cycles through the wide ranges that pruning leaves. Dead rows can make a pass take
// any number of steps, so no read waits for it.
type wideSearch struct {
	rest      cursor.Ranges // what the current pass has yet to search
	requested bool          // another pass is needed
	beganAt   time.Time
	completed bool // at least one pass
}

func (w *sweep) due(now time.Time) bool {
	return (!w.background || w.requested || w.after != 0 || w.wide.due(now)) && !now.Before(w.nextAt)
}

func (w *wideSearch) due(now time.Time) bool {
	return len(w.rest) > 0 || w.requested && now.Sub(w.beganAt) >= widePassEvery
}

// sweepSkipped takes one step of the sweep, if it is due, and sends the rows that it finds.
func (s *Source) sweepSkipped(ctx context.Context, o *outbox, h replication.Handler) (outcome, error) {
	if o.sweep.runFrom != 0 {
		return moreRows, s.readLateRun(ctx, o, h)
	}
	started := time.Now()
	if len(o.read.Skipped) == 0 || !o.sweep.due(started) || o.changes.unreadableFor() > 0 && !s.handover.final {
		return noRows, nil
	}
	rest := o.read.Skipped.EndingAfter(o.sweep.after)
	narrow, _ := rest[:min(len(rest), sweepRanges)].Split()
	in := scope{narrow.Within(o.sweep.after+1, o.read.Done).Lowest(sweepPositions), noNewRows}
	var next int64
	if in.ranges.Max() < rest.Max() {
		next = in.ranges.Max()
	}
	in.ranges.Add(o.recentlySkipped()...)
	found, err := o.peek(ctx, s.conn, in)
	if err != nil {
		return noRows, err
	}
	if o.sweep.runFrom, err = s.searchWide(ctx, o); err != nil {
		return noRows, err
	}
	if o.sweep.runFrom != 0 {
		return moreRows, nil
	}
	pause := max(sweepEvery, sweepShare*min(time.Since(started), sweepEvery))
	if s.handover.final { // the switch waits for the search
		pause = time.Since(started)
	}

	result := noRows
	if found {
		if valid, err := s.fetchInOrder(ctx, o, in, h); !valid || s.batch.rows() == 0 {
			return moreRows, err
		}
		if err := s.send(o, h); err != nil || s.batch.full() {
			return moreRows, err
		}
		result = allRows
	}
	o.sweep.requested = o.sweep.requested && o.sweep.after != 0 // a request during a pass needs a whole new one
	o.sweep.after = next
	if next != 0 && !o.sweep.background {
		return moreRows, nil
	}
	o.sweep.background, o.sweep.nextAt = true, time.Now().Add(pause)
	return result, nil
}

// searchWide takes one step through the wide ranges, if it is due, and returns the position of a late row, or 0.
func (s *Source) searchWide(ctx context.Context, o *outbox) (late int64, err error) {
	w, now := &o.sweep.wide, time.Now()
	w.requested = w.requested || o.sweep.requested
	// A pass keeps the positions with which it began. A late row splits its range, which makes the
	// positions below it narrow, possibly after the sweep has passed them.
	if len(w.rest) == 0 && (!w.completed || w.due(now)) {
		_, w.rest = o.read.Skipped.Split()
		w.requested, w.beganAt = false, now
	}
	if w.rest = o.read.Skipped.Intersect(w.rest); len(w.rest) > 0 {
		var rest cursor.Ranges
		if late, rest, err = s.searchDown(ctx, o, w.rest); err != nil {
			return 0, err
		}
		w.rest = rest
	}
	w.completed = w.completed || len(w.rest) == 0
	return late, nil
}

// swept reports whether every skipped position has been searched since the sweep was reset.
func (o *outbox) swept() bool { return len(o.read.Skipped) == 0 || o.sweep.wide.completed }

// recentlySkipped returns the ranges in which a late row is most likely. Reading them together
// with new rows keeps such a row ahead of the next event of its key.
func (o *outbox) recentlySkipped() cursor.Ranges {
	if o.numbered.Generated {
		return nil
	}
	skipped := o.read.Skipped.EndingAfter(o.read.Vacated())
	narrow, _ := skipped[max(0, len(skipped)-recentRanges):].Split()
	return narrow
}

func (o *outbox) warnLate(position int64) {
	if !o.lateLog.Allow(time.Now()) {
		return
	}
	o.log.Warn().Int64("position", position).
		Msg("sending a late row, possibly out of order: its position was not allocated by the transaction that inserted it")
}
