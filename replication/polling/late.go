package polling

import (
	"context"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/replication"
)

const (
	sweepEvery = 500 * time.Millisecond
	// sweepRanges is the number of skipped ranges that one step of a sweep probes.
	sweepRanges = 1024
	// sweepShare limits sweeping to one part in this many of the relay's time.
	sweepShare = 20
	// recentRanges is the number of skipped ranges that every read probes.
	recentRanges = 32
)

// sweep cycles through the skipped positions in search of late rows. No lock announces such a
// row, because its number was fetched in an earlier transaction. The zero value starts a
// complete pass, which precedes any other read.
type sweep struct {
	after      int64 // where the next step begins
	background bool  // the first pass is complete
	requested  bool  // another one is needed
	nextAt     time.Time
}

func (w *sweep) due(now time.Time) bool {
	return (!w.background || w.requested || w.after != 0) && !now.Before(w.nextAt)
}

// sweepSkipped takes one step of the sweep, if it is due, and sends the rows that it finds.
func (s *Source) sweepSkipped(ctx context.Context, o *outbox, h replication.Handler) (outcome, error) {
	started := time.Now()
	if len(o.read.Skipped) == 0 || !o.sweep.due(started) || o.changes.unreadableFor() > 0 && !s.handover.final {
		return noRows, nil
	}
	rest := o.read.Skipped.EndingAfter(o.sweep.after)
	var next int64
	if len(rest) > sweepRanges {
		rest = rest[:sweepRanges]
		next = rest.Max()
	}
	in := scope{slices.Clone(rest), noNewRows}
	in.ranges.Add(o.recentlySkipped()...)
	found, err := o.peek(ctx, s.conn, in)
	if err != nil {
		return noRows, err
	}
	pause := max(sweepEvery, sweepShare*min(time.Since(started), sweepEvery))

	result := noRows
	if found {
		if valid, err := s.fetch(ctx, o, in, h); !valid || s.batch.rows() == 0 {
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

// recentlySkipped returns the ranges in which a late row is most likely. Reading them together
// with new rows keeps such a row ahead of the next event of its key.
func (o *outbox) recentlySkipped() cursor.Ranges {
	if o.numbered.Generated {
		return nil
	}
	skipped := o.read.Skipped.EndingAfter(o.read.Vacated())
	return skipped[max(0, len(skipped)-recentRanges):]
}

func (o *outbox) warnLate(position int64) {
	if !o.lateLog.Allow(time.Now()) {
		return
	}
	o.log.Warn().Int64("position", position).
		Msg("sending a late row, possibly out of order: its position was not allocated by the transaction that inserted it")
}
