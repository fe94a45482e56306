package verify

import "context"

// verdict is the outcome for one row.
type verdict uint8

const (
	matching verdict = iota
	missing
	different
	differentHeaders // it is delivered, so a resend would repair nothing
	differentLossy   // it is delivered too, so consumers would discard a resent record as a duplicate
	stale
	deadLettered
	// The rest are undecidable.
	maybeExpired
	maybeCompacted
	pending
	behindOpenTransaction
	unroutable
	unrepresentable
	otherSchemaVersion
	verdictCount
)

func (v verdict) delivered() bool {
	return v == matching || v == differentHeaders || v == differentLossy || v == stale
}

// openDeadLetter reports that a row with this verdict became a dead letter, and was not resent.
func (v verdict) openDeadLetter(row *Row) bool {
	return v == deadLettered || (row.OpenAt != 0 && !v.delivered())
}

// verdictNames are a verdict's result and reason in the report.
var verdictNames = [verdictCount]struct {
	result Result
	reason Reason
}{
	matching:              {result: Matching},
	missing:               {result: Missing},
	different:             {result: Different},
	differentHeaders:      {result: Different},
	differentLossy:        {result: Different},
	stale:                 {result: Stale},
	deadLettered:          {result: DeadLettered},
	maybeExpired:          {Undecidable, Retention},
	maybeCompacted:        {Undecidable, Compaction},
	pending:               {Undecidable, Unconfirmed},
	behindOpenTransaction: {Undecidable, OpenTransaction},
	unroutable:            {Undecidable, Unroutable},
	unrepresentable:       {Undecidable, Unrepresentable},
	otherSchemaVersion:    {Undecidable, SchemaVersion},
}

// verdicts has the verdict of each row, by scan order. It stores half a byte per row, and only for the pages of rows
// in which one does not match, so that a clean audit needs no memory for it.
type verdicts map[int]*[verdictPageRows / 2]uint8

const verdictPageRows = 1 << 13

func (vs verdicts) of(row int) verdict {
	page := vs[row/verdictPageRows]
	if page == nil {
		return matching
	}
	return verdict(page[row%verdictPageRows/2] >> (row % 2 * 4) & 0xf)
}

func (vs verdicts) set(row int, v verdict) {
	page := vs[row/verdictPageRows]
	if page == nil {
		page = new([verdictPageRows / 2]uint8)
		vs[row/verdictPageRows] = page
	}
	pair, shift := &page[row%verdictPageRows/2], row%2*4
	*pair = *pair&^(0xf<<shift) | uint8(v)<<shift
}

// judge sets the verdicts of the events that do not match. Whether an absent event is still pending is
// decided in the second scan.
func (a *audit) judge(ctx context.Context, found findings) error {
	// The oldest records are evidence for the rows of later chunks too.
	if (found.unexplained || a.inChunks) && a.anyTopic(func(t *topic) bool { return t.truncated }) {
		if err := a.traceArrivals(ctx); err != nil {
			return err
		}
	}
	if !found.absent && !found.unexplained && !found.suspect && a.redrive == nil { // a redrive needs its spilled dead letters matched
		return nil
	}
	if err := a.arrange(ctx, byKey); err != nil {
		return err
	}
	// A verdict needs the whole history of its key, which may not fit into memory. So a second cursor follows eachKey.
	next := a.cursor()
	suspects := map[uint64]*suspect{}
	err := a.eachKey(ctx, func(h *keyHistory) error {
		for range h.events {
			e := next()
			if e == nil {
				return a.spill.failure()
			}
			if v := a.verdictOf(e, h); v != matching {
				a.verdicts.set(int(e.row), v)
				a.mayHaveFiller = a.mayHaveFiller || (e.listed && !v.delivered() && !e.deadLettered && !e.corrected)
			}
		}
		if a.redrive == nil && h.suspect() && h.newest.match.delivered() { // a redrive has its keyEnds
			suspects[h.key] = newSuspect(h)
		}
		if len(suspects) < maxSuspects {
			return nil
		}
		defer clear(suspects)
		return a.markStale(ctx, suspects)
	})
	if err != nil {
		return err
	}
	return a.markStale(ctx, suspects)
}

// verdictOf withdraws each "missing" that retention or compaction could explain.
func (a *audit) verdictOf(e *event, key *keyHistory) verdict {
	switch v := judgeEvent(key.topic, e); {
	case v != missing:
		return v
	case !a.escapesCompaction(key.topic, e, key):
		return maybeCompacted
	case !a.escapesRetention(key.topic, e, key):
		return maybeExpired
	}
	return missing
}

func judgeEvent(t *topic, e *event) verdict {
	switch {
	case e.match == identical:
		return matching
	case e.match == lossy:
		return differentLossy
	case e.match.delivered():
		return differentHeaders
	case e.match == otherSchema:
		return otherSchemaVersion
	case e.deadLettered:
		return deadLettered
	case e.found():
		return different
	case t.Topic == "":
		return unroutable
	case t.blocked:
		return behindOpenTransaction
	}
	return missing
}
