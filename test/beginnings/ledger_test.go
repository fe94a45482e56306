package beginnings_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

// ledger is the oracle. It knows what the application wrote and what the operator chose, and nothing of the relay's state.
type ledger struct {
	events        []*event // in the order of their numbers
	sawSlot       bool
	sawStream     bool
	slotHoldsJoin bool
	snapshots     []string                  // the names that noteSnapshot has got
	skipped       map[beginnings.Table]bool // the operator has chosen not to send the table's existing rows
}

// event is an entry of the ledger.
type event struct {
	number        int // from 1
	table         beginnings.Table
	key           string
	aggregateType aggregateType

	committed bool
	deleted   bool // by its own transaction
	inSlot    bool // its table was published when it was written, and a slot existed before it committed
	tracked   bool // it was written after its table's setup for polling or slot recovery, which promise every later row

	// mayBeInSlot also covers the events of which only PostgreSQL's timing decides: it may decode a row that was inserted
	// before its table's publication, or that committed before a new slot was listed as complete.
	mayBeInSlot bool

	copies int  // how many snapshots may have read its row
	polled bool // a first start may have polled it before the change to the stream
	pruned bool

	beforeLaterSnapshot bool // it committed before a snapshot that was not the first of its table

	// These concern a joining table.
	unlisted   bool // a publication of all tables had its table before the relays listed it, so they may pass over the event
	recovered  bool // a slot recovery sends it after its table's setup, even if the operator chose to skip it
	unnumbered bool // the slot holds it without the position that the setup has given its row since
	behindJoin bool // it committed after an event of the joining table that is in the slot
	replayed   bool // a relay has withheld such an earlier event, and therefore not confirmed this one
}

// id grows with the number, so that it can order a snapshot.
func (e *event) id() string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", e.number) }

func (l *ledger) add(e *event) {
	e.number = len(l.events) + 1
	l.events = append(l.events, e)
}

// skip records the operator's choice of snapshot.mode=no_data for a table.
func (l *ledger) skip(table beginnings.Table) {
	if l.skipped == nil {
		l.skipped = map[beginnings.Table]bool{}
	}
	l.skipped[table] = true
}

// noteSnapshot records that a relay has begun to read the rows that exist by now, in one outbox or, if that is "", in all.
func (l *ledger) noteSnapshot(name string) {
	for _, e := range l.events {
		readsTable := func(snapshot string) bool { return snapshot == "" || snapshot == outbox(e.table) }
		if e.committed && !e.deleted && readsTable(name) {
			e.copies++
			e.beforeLaterSnapshot = slices.ContainsFunc(l.snapshots, readsTable)
		}
	}
	l.snapshots = append(l.snapshots, name)
}

// noteFirstStream records that a first start with slot recovery has changed from polling to the stream.
func (l *ledger) noteFirstStream() {
	if l.sawStream {
		return
	}
	l.sawStream = true
	for _, e := range l.events {
		e.polled = e.committed && !e.deleted
	}
}

// notePruned records which of a table's kept rows are gone.
func (l *ledger) notePruned(table beginnings.Table, remainingIDs []string) {
	for _, e := range l.events {
		if e.table == table && e.committed && !e.deleted {
			e.pruned = !slices.Contains(remainingIDs, e.id())
		}
	}
}

// commit records that an event's transaction has committed.
func (l *ledger) commit(e *event) {
	e.committed, e.behindJoin = true, l.slotHoldsJoin
	l.slotHoldsJoin = l.slotHoldsJoin || (e.inSlot && e.table == beginnings.Joining)
}

// noteWithheld records the end of a relay that has withheld the joining table's events.
func (l *ledger) noteWithheld() {
	for _, e := range l.events {
		e.replayed = e.behindJoin
	}
}

// streamed reports whether a stream is sure to deliver the event.
func (e *event) streamed() bool { return e.inSlot && !e.unlisted }

// needsChoice reports whether there is a row that neither the slot nor polling is sure to deliver.
func (l *ledger) needsChoice() bool {
	return slices.ContainsFunc(l.events, func(e *event) bool { return e.committed && !e.deleted && !e.streamed() && !e.tracked })
}

// mustArrive is the rule about loss: an event may be missing only if no slot could hold it, and either it has no row or the
// operator has chosen to leave the existing rows unsent.
func (l *ledger) mustArrive(e *event) bool {
	switch {
	case !e.committed:
		return false
	case e.streamed():
		return true
	case e.deleted:
		return false
	}
	return e.tracked || !l.skipped[e.table]
}

// missing returns the numbers of the events that must arrive and have not.
func (l *ledger) missing(records []judge.Record) (numbers []int) {
	arrived := map[string]bool{}
	for _, record := range records {
		arrived[record.ID] = true
	}
	for _, e := range l.events {
		if l.mustArrive(e) && !arrived[e.id()] {
			numbers = append(numbers, e.number)
		}
	}
	return numbers
}

// judge returns the violations of the guarantees by the records in Kafka, which are in the order of each partition.
func (l *ledger) judge(records []judge.Record, exactlyOnce bool) (violations []string) {
	if missing := l.missing(records); len(missing) > 0 {
		violations = append(violations, fmt.Sprintf("lost: %d events are missing: %s", len(missing), abridge(missing)))
	}
	byID := map[string]*event{}
	for _, e := range l.events {
		byID[e.id()] = e
	}
	byKey := map[string][]*event{}
	for _, record := range records {
		e := byID[record.ID]
		switch {
		case e == nil || !e.committed:
			violations = append(violations, fmt.Sprintf("invented: no transaction has committed the event %q", record.ID))
		case record.Key != e.key || record.Topic != e.aggregateType.topic() || record.Hash != judge.Hash([]byte(strconv.Itoa(e.number))):
			violations = append(violations, fmt.Sprintf("changed: event %d has another topic, key or value: %+v", e.number, record))
		default:
			byKey[e.key] = append(byKey[e.key], e)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if violation := l.judgeKey(byKey[key], exactlyOnce); violation != "" {
			violations = append(violations, fmt.Sprintf("%s; the key %s has %s", violation, key, abridge(numbersOf(byKey[key]))))
		}
	}
	return violations
}

// judgeKey returns the first violation by the arrivals of one key, or "". If a key has both kept and deleted rows, a kept
// one can overtake a deleted one at the beginning, and is then repeated. Such a key must still end on its newest event.
func (l *ledger) judgeKey(arrivals []*event, exactlyOnce bool) string {
	seen := map[*event]bool{}
	newest, newestDeleted := 0, 0
	for _, e := range arrivals {
		predecessor := newest
		if e.deleted {
			predecessor = newestDeleted
			newestDeleted = max(newestDeleted, e.number)
		}
		switch {
		case !seen[e] && e.number < predecessor && !l.mayBeLate(e):
			return fmt.Sprintf("out of order: event %d first arrives after event %d", e.number, predecessor)
		case seen[e] && exactlyOnce && !l.mayRepeat(e, arrivals):
			return fmt.Sprintf("duplicated: event %d arrives twice despite exactly-once delivery", e.number)
		}
		seen[e], newest = true, max(newest, e.number)
	}
	if last := arrivals[len(arrivals)-1]; last.number != newest && !outlivesItsSuccessors(last, arrivals) {
		return fmt.Sprintf("stale: the last record is event %d, but the newest is %d", last.number, newest)
	}
	return ""
}

// outlivesItsSuccessors reports whether a later snapshot has read a row that the pruner has kept, although it has deleted all
// newer rows of that key. No relay can send those again.
func outlivesItsSuccessors(e *event, ofItsKey []*event) bool {
	return e.beforeLaterSnapshot && !e.pruned &&
		!slices.ContainsFunc(ofItsKey, func(other *event) bool { return other.number > e.number && !other.pruned })
}

// mayBeLate reports whether a recovery may send a row after newer ones, because no_data has let the stream pass over it.
func (l *ledger) mayBeLate(e *event) bool { return e.recovered && !l.mustArrive(e) }

// mayRepeat reports whether the manual allows a duplicate despite exactly-once delivery. A snapshot can be repeated, or
// read a row that the slot also holds, or that polling has sent since an earlier snapshot. The events behind a withheld one are
// replayed. And after an event that the stream cannot match with a row, or that is late, the relay repeats that key's later events.
func (l *ledger) mayRepeat(e *event, ofItsKey []*event) bool {
	if e.copies > 1 || (e.copies == 1 && e.mayBeInSlot) || (e.tracked && e.beforeLaterSnapshot) || e.replayed {
		return true
	}
	return slices.ContainsFunc(ofItsKey, func(other *event) bool {
		lacksRow := other.deleted || other.pruned
		return other.number <= e.number && ((e.polled && lacksRow) || (other.unnumbered && other.inSlot) || l.mayBeLate(other))
	})
}

func numbersOf(events []*event) (numbers []int) {
	for _, e := range events {
		numbers = append(numbers, e.number)
	}
	return numbers
}

func abridge(numbers []int) string {
	const shown = 20
	if len(numbers) <= 2*shown {
		return fmt.Sprint(numbers)
	}
	return fmt.Sprintf("%v, %d more, and %v", numbers[:shown], len(numbers)-2*shown, numbers[len(numbers)-shown:])
}
