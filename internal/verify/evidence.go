package verify

import (
	"context"
	"slices"
	"time"
)

// An event without a record is missing only if there is evidence that Kafka would still have the
// record. Neither ranks nor row times are exactly the commit order, so each is first checked
// against the records that Kafka does have.

// Order says what a table's ranks are derived from.
type Order int

// The orders, from weakest to strongest.
const (
	NoOrder          Order = iota
	TransactionOrder       // xmin, which is assigned before a writer waits for its aggregate's lock
	DeclaredOrder          // a position column or -snapshot.order.by
)

const (
	// edgeTransactions is how many of a partition's oldest transactions must all rank below an event.
	// One is not enough: a long transaction has low ranks but commits late.
	edgeTransactions = 16

	clockMargin     = 2 * time.Second // beyond the measured clock lead; times are rounded to seconds
	eventTimeMargin = time.Hour       // a timestamp from a column precedes the record's append by an unknown time

	// assumedClockLead applies until a row has been compared with its own record.
	assumedClockLead = time.Hour
)

// retentionEdge describes the oldest records that a partition retains.
type retentionEdge struct {
	timestamp int64 // of the first record, in Unix milliseconds; 0 if there is none
	rank      int64 // the highest rank in the first edgeTransactions transactions
	ranked    bool

	// Of the current read.
	transactions []uint32
	highestRank  int64
}

func (e *retentionEdge) rewind() { e.transactions = nil }

func (e *retentionEdge) noteTimestamp(ms int64) {
	if e.timestamp == 0 && ms > 0 {
		e.timestamp = ms
	}
}

// noteClock takes the timestamp of an event's first original record.
func (t *topic) noteClock(e *event, timestampMs int64) {
	if e.created != 0 {
		t.clockLead, t.clockMeasured = max(t.clockLead, int64(e.created)-timestampMs/1000), true
	}
}

// traceArrivals finds the retention edge of each partition, and how far the records contradict the ranks.
func (a *audit) traceArrivals(ctx context.Context) error {
	if err := a.arrange(ctx, byArrival); err != nil {
		return err
	}
	next := a.cursor()
	for e := next(); e != nil; e = next() {
		if e.arrival != 0 {
			to := a.targets[e.arrivedIn]
			to.topic.noteArrival(to.partition, e)
		}
	}
	return a.spill.failure()
}

// noteArrival takes the events of a partition in the order of their first original records.
func (t *topic) noteArrival(p *partition, e *event) {
	edge := &p.edge
	if len(edge.transactions) == 0 || e.rank > edge.highestRank {
		edge.highestRank = e.rank
	}
	t.maxOvertake = max(t.maxOvertake, edge.highestRank-e.rank)
	if len(edge.transactions) == edgeTransactions || slices.Contains(edge.transactions, e.txn) {
		return
	}
	edge.transactions = append(edge.transactions, e.txn)
	if len(edge.transactions) == edgeTransactions && (!edge.ranked || edge.highestRank < edge.rank) {
		edge.rank, edge.ranked = edge.highestRank, true
	}
}

// afterEdge reports whether an event was written after the oldest record that its partition retains.
func (a *audit) afterEdge(e *event) bool {
	to := a.targets[e.target]
	t, candidates := to.topic, to.topic.partitions
	if to.partition != nil && t.OtherPartition == 0 {
		candidates = []*partition{to.partition}
	}
	margin := clockMargin
	if a.cfg.EventTime {
		margin = eventTimeMargin
	}
	for _, p := range candidates {
		byTime := p.edge.timestamp != 0 && t.createdAt(e).After(time.UnixMilli(p.edge.timestamp).Add(margin))
		byRank := t.order != NoOrder && p.edge.ranked && e.rank-p.edge.rank > 2*t.maxOvertake
		if !byTime && !byRank {
			return false
		}
	}
	return true
}

// createdAt is the earliest time at which the event can have been written, by the producer's clock.
func (t *topic) createdAt(e *event) time.Time {
	if !t.clockMeasured {
		return time.Unix(int64(e.created), 0).Add(-assumedClockLead)
	}
	return time.Unix(int64(e.created)-t.clockLead, 0)
}

// escapesRetention reports whether retention cannot have deleted the event's record.
func (a *audit) escapesRetention(t *topic, e *event, key *keyHistory) bool {
	olderRetained := t.order != NoOrder && !t.keysInverted && t.OtherPartition == 0 && key.lowestRank < e.rank
	return !t.shifted && (!t.truncated || olderRetained || a.afterEdge(e))
}

// escapesCompaction reports whether no later record of the event's key can have replaced its record.
func (a *audit) escapesCompaction(t *topic, e *event, key *keyHistory) bool {
	switch {
	case !t.compacted:
		return true
	case a.otherKeys.has(e.key):
		return false
	case key.retained: // compaction also removes the inversions that would discredit TransactionOrder
		return t.order == DeclaredOrder && !t.keysInverted && key.highestRank < e.rank
	}
	// The key has no record at all. A tombstone explains that once it has been removed itself.
	return e.created != 0 && time.Since(t.createdAt(e))+clockMargin < t.tombstoneRetention
}
