package verify

import (
	"context"
	"math"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
)

// A record is normally in its key's partition, near its row's time, so an audit looks there first. That is only a guess:
// clocks differ, a backlog is delivered late, and partitions are added. A part of a topic can therefore prove that
// an event was delivered, but never that anything is wrong. Every fault is judged by the whole topic.

const (
	searchMargin = 1000 // records that are read before and after the expected place
	searchGrowth = 8    // of the margin, so that all earlier attempts together cost less than the next one

	// earliest is a time before every record's timestamp.
	earliest = 1
)

var wholePartition = kafkaread.Range{End: math.MaxInt64}

// span says when the records of a target were probably written, in Unix milliseconds.
type span struct {
	wanted bool
	first  int64 // 0 if no time is known; the search then starts at the partition's end
	last   int64
	toEnd  bool
}

// spanAt takes 0 for an unknown time.
func spanAt(ms int64) span { return span{wanted: true, first: ms, last: ms, toEnd: ms == 0} }

func (s span) union(other span) span {
	if s.first == 0 || (other.first != 0 && other.first < s.first) {
		s.first = other.first
	}
	return span{wanted: s.wanted || other.wanted, first: s.first, last: max(s.last, other.last), toEnd: s.toEnd || other.toEnd}
}

// extend reports whether the target's span has grown.
func (to *target) extend(by span) bool {
	before := to.span
	to.span = before.union(by)
	return to.span != before
}

// spanOfRow says when a row's record was probably written. With EventTime, the record's own timestamp is known. The row's
// time still counts, because a topic with LogAppendTime replaces that timestamp.
func (c *Config) spanOfRow(row *Row) span {
	var s span
	if created := int64(row.Created) * 1000; created != 0 {
		s = span{wanted: true, first: created, last: created + 999}
	}
	if c.EventTime && row.Record != nil && row.Record.Timestamp > 0 {
		s = s.union(spanAt(row.Record.Timestamp))
	}
	if !s.wanted {
		return spanAt(0)
	}
	return s
}

func (a *audit) spanOf(t *topic, p *partition) span {
	return a.targets[p.target].span.union(a.targets[t.anyPartition].span)
}

// searchNearby reads ever larger windows of the topics. It reports true as soon as they show that every event is
// delivered or a dead letter, and that no key is stale. Otherwise, it leaves the audit as it was.
func (a *audit) searchNearby(ctx context.Context) (proven bool, err error) {
	if err := a.extendToEnds(ctx); err != nil {
		return false, err
	}
	for scale := int64(1); ; {
		size, err := a.placeWindows(ctx, scale)
		if err != nil {
			return false, err
		}
		if 2*size.windows >= size.topics {
			break
		}
		a.spansGrew = false
		found, err := a.readWindows(ctx)
		if err != nil {
			return false, err
		}
		if !found.unexplained && (!found.disordered || a.redrive != nil) && !a.spansGrew {
			return true, a.judge(ctx, found)
		}
		blocked := a.anyTopic(func(t *topic) bool { return t.blocked }) // each further attempt would wait again
		a.forgetRecords()
		switch {
		case blocked:
			return false, nil
		case a.spansGrew:
		case !a.awaited && a.hasRecentRows():
			if err := a.awaitDelivery(ctx); err != nil {
				return false, err
			}
		case size.windows == size.wantedPartitions:
			return false, nil
		default:
			scale *= searchGrowth
		}
	}
	a.forgetWindows()
	return false, nil
}

// extendToEnds extends the search to the end of each partition in which a key may be stale. That takes two selected
// events of the key, and an older one may have been resent at any time since. All but the lookup of a few events read
// that far anyway, to count later duplicates or to see how a redrive has left its keys.
func (a *audit) extendToEnds(ctx context.Context) error {
	return a.eachKey(ctx, func(h *keyHistory) error {
		if a.rows > maxLocated || a.redrive != nil || (h.events > 1 && h.topic.order != NoOrder) {
			a.targets[h.target].span.toEnd = true
		}
		return nil
	})
}

// followDeadLetter extends the search to every place in which a resend can have put the event.
func (a *audit) followDeadLetter(e *event, d *deadLetter) {
	since := max(earliest, d.timestamp)
	// Only the progress row can confirm that the event is undelivered, because a resent record's timestamp may be anything.
	// And if a resend made the dead letter, the relay may have delivered the event long before.
	if !e.listed || d.resent {
		since = earliest
	}
	if a.targets[a.topicOfEvent(e).anyPartition].extend(span{wanted: true, first: since, toEnd: true}) {
		a.spansGrew = true
	}
}

// hasRecentRows reports whether the relay is a likelier cause of an absent record than a window that is too small.
func (a *audit) hasRecentRows() bool {
	for _, to := range a.targets {
		if time.Since(time.UnixMilli(to.span.last)) < assumedClockLead {
			return true
		}
	}
	return false
}

// searchSize counts offsets.
type searchSize struct {
	windows          int64
	wantedPartitions int64
	topics           int64
}

func (a *audit) placeWindows(ctx context.Context, scale int64) (size searchSize, err error) {
	for _, t := range a.topics {
		for _, p := range t.partitions {
			retained, err := a.cfg.Kafka.Offsets(ctx, p.Partition)
			if err != nil {
				return size, err
			}
			size.topics += retained.Len()
			s := a.spanOf(t, p)
			if p.window = (kafkaread.Range{}); !s.wanted {
				continue
			}
			margin := scale * int64(searchMargin+t.Rows/len(t.partitions)/searchGrowth)
			if p.window, err = a.windowAround(ctx, p, s, margin, retained.End); err != nil {
				return size, err
			}
			size.windows += p.window.Intersect(retained).Len()
			size.wantedPartitions += retained.Len()
		}
	}
	return size, nil
}

func (a *audit) windowAround(ctx context.Context, p *partition, s span, margin, end int64) (window kafkaread.Range, err error) {
	window = kafkaread.Range{Start: end, End: math.MaxInt64}
	if s.first != 0 {
		if window.Start, err = a.cfg.Kafka.OffsetAt(ctx, p.Partition, time.UnixMilli(s.first)); err != nil {
			return window, err
		}
	}
	window.Start -= margin
	if !s.toEnd {
		window.End, err = a.cfg.Kafka.OffsetAt(ctx, p.Partition, time.UnixMilli(s.last+1))
		window.End += margin
	}
	return window, err
}

func (a *audit) readWindows(ctx context.Context) (findings, error) {
	if err := a.readTopics(ctx); err != nil {
		return findings{}, err
	}
	found, err := a.survey(ctx)
	if err != nil || (!found.absent && a.redrive == nil) {
		return found, err
	}
	if err := a.readDeadLetters(ctx); err != nil {
		return found, err
	}
	return a.survey(ctx)
}

// forgetRecords discards all that an attempt has learned from Kafka, which may be wrong about the whole topic.
func (a *audit) forgetRecords() {
	a.forgetSightings()
	a.ends.forgetRecords()
	a.forgetWindows()
	a.located.forgetLocations()
	a.otherKeys = nil
	clear(a.differences)
	for _, t := range a.topics {
		t.observed, t.Duplicates, t.OtherPartition = observed{}, 0, 0
		for _, p := range t.partitions {
			p.readState = readState{}
		}
	}
}

func (a *audit) forgetWindows() {
	for _, t := range a.topics {
		for _, p := range t.partitions {
			p.window = wholePartition
		}
	}
}
