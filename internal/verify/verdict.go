package verify

// verdict is the outcome for one row.
type verdict uint8

const (
	matching verdict = iota
	missing
	different
	stale
	deadLettered
	// The rest are undecidable.
	maybeExpired
	maybeCompacted
	pending
	behindOpenTransaction
	unroutable
	verdictCount
)

// verdictNames are a verdict's result and reason in the report.
var verdictNames = [verdictCount]struct {
	result Result
	reason Reason
}{
	matching:              {result: Matching},
	missing:               {result: Missing},
	different:             {result: Different},
	stale:                 {result: Stale},
	deadLettered:          {result: DeadLettered},
	maybeExpired:          {Undecidable, Retention},
	maybeCompacted:        {Undecidable, Compaction},
	pending:               {Undecidable, Unconfirmed},
	behindOpenTransaction: {Undecidable, OpenTransaction},
	unroutable:            {Undecidable, Unroutable},
}

// judgeChunk returns the verdicts of the chunk's events. Whether an absent event is still pending is
// decided in the second scan.
func (a *audit) judgeChunk() []verdict {
	c := &a.chunk
	verdicts := make([]verdict, len(c.events))
	cleaned := map[*topic]bool{} // topics whose absent records Kafka may have removed
	for i := range c.events {
		e := &c.events[i]
		t := a.targets[e.target].topic
		t.inChunk = false
		verdicts[i] = judgeEvent(t, e)
		if verdicts[i] == missing && (t.truncated || t.shifted || t.compacted) {
			cleaned[t] = true
		}
	}
	if len(cleaned) > 0 {
		a.allowForCleanup(verdicts, cleaned)
	}
	return verdicts
}

func judgeEvent(t *topic, e *event) verdict {
	switch {
	case e.equal:
		return matching
	case e.found:
		return different
	case e.deadLettered:
		return deadLettered
	case t.Topic == "":
		return unroutable
	case t.blocked:
		return behindOpenTransaction
	}
	return missing
}

// allowForCleanup withdraws each "missing" that retention or compaction could explain.
func (a *audit) allowForCleanup(verdicts []verdict, cleaned map[*topic]bool) {
	c := &a.chunk
	topicOf := func(i uint32) *topic { return a.targets[c.events[i].target].topic }
	indexes := make([]uint32, 0, len(c.events))
	for i := range uint32(len(c.events)) {
		if cleaned[topicOf(i)] {
			indexes = append(indexes, i)
		}
	}
	c.sortByKey(indexes)
	for key := range c.keys(indexes) {
		if c.history(key).inverted {
			topicOf(key[0]).keysInverted = true
		}
	}
	for key := range c.keys(indexes) {
		t, history := topicOf(key[0]), c.history(key)
		for _, i := range key {
			switch {
			case verdicts[i] != missing:
			case !a.escapesCompaction(t, &c.events[i], history):
				verdicts[i] = maybeCompacted
			case !a.escapesRetention(t, &c.events[i], history):
				verdicts[i] = maybeExpired
			}
		}
	}
}
