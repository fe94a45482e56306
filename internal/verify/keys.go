package verify

import (
	"context"
	"math"
)

// keyHistory summarizes the selected events of one key.
type keyHistory struct {
	key    uint64
	topic  *topic
	target uint32 // of its first event
	events int

	absent      bool // an event is not delivered
	unexplained bool // an event has no matching record, and is not just a dead letter

	// Of the events that have a record.
	found  int
	newest event
	tied   bool  // another event has the rank of newest
	last   event // the one whose record comes last

	endFound bool // the event with the highest rank has a record

	// Of the events whose original record Kafka retains.
	retained    bool
	lowestRank  int64
	highestRank int64
	lastArrival uint64
	inverted    bool
}

// add takes the key's events in the order byKey.
func (h *keyHistory) add(e *event) {
	h.events++
	h.absent = h.absent || !e.match.delivered()
	h.unexplained = h.unexplained || (e.match != identical && (e.match.delivered() || !e.deadLettered))
	if h.endFound = e.found(); !h.endFound {
		return
	}
	h.tied = h.found > 0 && e.rank == h.newest.rank
	h.found, h.newest = h.found+1, *e
	if e.lastRecord > h.last.lastRecord {
		h.last = *e
	}
	if e.arrival != 0 {
		h.retained, h.lowestRank, h.highestRank = true, min(h.lowestRank, e.rank), e.rank
		h.inverted = h.inverted || e.arrival < h.lastArrival
		h.lastArrival = e.arrival
	}
}

// disordered reports that a record of a lower rank follows those of the key's newest event.
func (h *keyHistory) disordered() bool {
	return h.found > 0 && h.topic.order != NoOrder && h.last.rank < h.newest.rank
}

// suspect reports that the key is stale, unless a record without a selected row follows.
func (h *keyHistory) suspect() bool { return h.disordered() && h.topic.precedes(&h.last, &h.newest) }

// unjudged reports that the declared order does not show whether the key ends on its newest event.
// If that event has no record, it is reported for that reason.
func (h *keyHistory) unjudged() bool {
	if h.topic.order != DeclaredOrder || !h.endFound {
		return false
	}
	if h.disordered() {
		return !h.suspect()
	}
	return h.tied
}

// eachKey visits the history of each key, in the order byKey.
func (a *audit) eachKey(ctx context.Context, visit func(*keyHistory) error) error {
	if err := a.arrange(ctx, byKey); err != nil {
		return err
	}
	next := a.cursor()
	var h keyHistory
	for e := next(); e != nil; {
		h = keyHistory{key: e.key, topic: a.topicOfEvent(e), target: e.target, lowestRank: math.MaxInt64}
		for ; e != nil && e.key == h.key; e = next() {
			h.add(e)
		}
		if err := visit(&h); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return a.spill.failure()
}

// findings says what is true of at least one key.
type findings struct {
	absent      bool
	unexplained bool
	disordered  bool
	suspect     bool
}

// survey also notes the topics in which the records contradict the ranks, or in which the ranks do not suffice.
func (a *audit) survey(ctx context.Context) (f findings, err error) {
	err = a.eachKey(ctx, func(h *keyHistory) error {
		f.absent, f.unexplained = f.absent || h.absent, f.unexplained || h.unexplained
		f.disordered, f.suspect = f.disordered || h.disordered(), f.suspect || h.suspect()
		h.topic.keysInverted = h.topic.keysInverted || h.inverted
		h.topic.keysUnjudged = h.topic.keysUnjudged || h.unjudged()
		return nil
	})
	return f, err
}
