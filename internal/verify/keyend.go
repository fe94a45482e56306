package verify

import (
	"context"
	"errors"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// A resent event can end its key although the key has a newer one: the run was interrupted, the relay overtook it, the
// newer event's row is gone, or the table has no positions and an UPDATE made the dead letter's row look like the newest.
// A redrive scans its rows in the order of sending, so the indexes of a key's rows are compared here, and not their ranks.

// keyEnd is what Kafka shows about the end of one key.
type keyEnd struct {
	target        uint32 // where the key's records go now; there is no order with those in other partitions
	hasDeadLetter bool
	last          endRecord
	lastOriginal  endRecord // the last record that the relay sent itself
	letter        endRecord // the latest dead letter whose event only a resend has delivered
	resentListed  endRecord // the last resent record of a listed event that has no original one
	reported      bool
}

// endRecord is a record or a dead letter, and what is needed of its event.
type endRecord struct {
	recordPlace
	row     uint32
	txn     uint32
	created uint32

	exists       bool
	hasRow       bool
	ranked       bool // the row has a position or a declared order
	listed       bool
	original     bool // the relay has delivered the event itself
	deadLettered bool
	unroutable   bool // of a dead letter
	corrected    bool // of a dead letter: its row may have been updated since
}

// newEndRecord takes nil for a record without a selected row.
func newEndRecord(t *topic, at recordPlace, e *event) endRecord {
	r := endRecord{recordPlace: at, exists: true}
	if e != nil {
		r.hasRow, r.row, r.txn, r.created = true, e.row, e.txn, e.created
		r.ranked = t.order == DeclaredOrder && e.rank > 0
		r.listed, r.original = e.listed, e.arrival != 0
	}
	return r
}

// advance keeps the later record. An audit in chunks reads each record several times, and only once with its row.
func (r *endRecord) advance(to endRecord) {
	if !r.exists || to.offset > r.offset || (to.offset == r.offset && to.hasRow) {
		*r = to
	}
}

// keyEnds has the keys of a redrive's candidates, by event.key. It is empty in other audits.
type keyEnds map[uint64]*keyEnd

func (ends keyEnds) watch(e *event) {
	if ends[e.key] == nil {
		ends[e.key] = &keyEnd{target: e.target}
	}
	if e.listed {
		ends[e.key].hasDeadLetter = true
	}
}

func (ends keyEnds) noteRecord(t *topic, r *record, e *event) {
	end := ends[r.key]
	if end == nil || (end.target != r.place.partition && end.target != t.anyPartition) {
		return
	}
	seen := newEndRecord(t, r.place, e)
	seen.original = seen.original || !seen.resent
	end.last.advance(seen)
	if !seen.resent {
		end.lastOriginal.advance(seen)
	} else if seen.listed && !seen.original {
		end.resentListed.advance(seen)
	}
}

// noteDeadLetter must follow the event's records.
func (ends keyEnds) noteDeadLetter(t *topic, d *deadLetter, e *event, exact bool) {
	end := ends[e.key]
	if end == nil {
		return
	}
	end.hasDeadLetter = true
	if end.last.hasRow && end.last.row == e.row {
		end.last.deadLettered = true
	}
	if !d.resent && e.match.delivered() && e.arrival == 0 {
		seen := newEndRecord(t, d.recordPlace, e)
		seen.unroutable = d.intended == 0
		seen.corrected = !exact || seen.unroutable || t.order == NoOrder
		end.letter.advance(seen)
	}
}

func (ends keyEnds) forgetRecords() {
	for _, end := range ends {
		*end = keyEnd{target: end.target, hasDeadLetter: end.hasDeadLetter}
	}
}

// timestamps says whether those of a topic and those of the dead letters are the times at which the relay read the events.
type timestamps struct {
	fromColumn      bool
	recordsAppended bool // LogAppendTime, which is later by an unknown time
	lettersAppended bool
}

func (c *Config) timestampsOf(ctx context.Context, topic string) (times timestamps, err error) {
	times.fromColumn = c.EventTime
	if times.recordsAppended, err = c.usesAppendTime(ctx, topic); err == nil {
		times.lettersAppended, err = c.usesAppendTime(ctx, c.DeadLetterTopic)
	}
	return times, err
}

// usesAppendTime assumes Kafka's default without the DescribeConfigs ACL.
func (c *Config) usesAppendTime(ctx context.Context, topic string) (bool, error) {
	const setting = "message.timestamp.type"
	config, err := c.Kafka.TopicConfig(ctx, topic, setting)
	if errors.Is(err, sarama.ErrTopicAuthorizationFailed) {
		return false, nil
	}
	return config[setting] == "LogAppendTime", err
}

// cachedClockMs allows for the relay's cached clock. An unroutable row's dead letter does not use it, and so can have a
// later timestamp than the next record.
const cachedClockMs = 50

// newerByTime returns the key's last original record or its dead letter, or nil if their timestamps do not decide.
func (k *keyEnd) newerByTime(times timestamps) *endRecord {
	lead := k.letter.timestamp - k.lastOriginal.timestamp
	switch {
	case times.fromColumn:
	case lead < 0 && !times.recordsAppended && !kafka.IsRestamped(k.lastOriginal.timestamp):
		return &k.lastOriginal
	case lead > 0 && !times.lettersAppended && !kafka.IsRestamped(k.letter.timestamp) && (!k.letter.unroutable || lead > cachedClockMs):
		return &k.letter
	}
	return nil
}

// newest returns the key's last original record or its dead letter, whichever has the newer event, or nil if that is unknown.
func (k *keyEnd) newest(times timestamps) *endRecord {
	original, letter := &k.lastOriginal, &k.letter
	switch byTime := k.newerByTime(times); {
	case !original.exists:
		return letter
	case !letter.exists:
		return original
	case byTime != nil:
		return byTime
	case !original.hasRow:
		return nil
	case letter.row < original.row: // an UPDATE can only move a row to the end
		return original
	case !letter.corrected || letter.created > original.created || letter.txn == original.txn:
		return letter
	}
	return nil
}

// needsCheck reports that the key may end on an old event. The relay's own record is normally the newest. But a relay
// that restarts can repeat older events after a resent one, and turn that one into a dead letter again.
func (k *keyEnd) needsCheck(times timestamps, firstPlan bool) bool {
	switch {
	case k == nil || !k.hasDeadLetter || !k.last.exists:
		return false
	case k.last.resent:
		return k.last.hasRow
	case k.letter.exists && k.newerByTime(times) == &k.lastOriginal:
		return false
	case k.last.hasRow:
		return (k.letter.exists && (!k.last.ranked || k.letter.row > k.last.row)) || (k.resentListed.exists && k.resentListed.row > k.last.row)
	}
	// The record's row is below the selection, or newer than the snapshot. A busy key has such a record in every plan.
	return firstPlan && k.resentListed.exists
}

// mustFollow reports that a delivered row is newer than the event on which its key ends.
func (k *keyEnd) mustFollow(row uint32, times timestamps) bool {
	if !k.last.hasRow {
		return row >= k.resentListed.row
	}
	if k.last.ranked || (!k.last.original && !k.last.deadLettered) { // Kafka shows nothing about the age of such an event
		return row > k.last.row
	}
	newest := k.newest(times)
	return newest != nil && newest.hasRow && newest.row == row && row != k.last.row
}

// Reasons for which sending rows cannot make a key end on its newest event.
const (
	newerRowGone = "the last event that the relay sent for it may be newer, and is not in the table"
	orderUnknown = "the table has no positions, and neither its rows nor the timestamps show which event is the newest"
)

// doubt returns one of those reasons, or "".
func (k *keyEnd) doubt(times timestamps) string {
	original, newest := &k.lastOriginal, k.newest(times)
	switch {
	case !k.last.resent || !original.exists || newest == &k.letter:
	case original.hasRow:
		if newest == nil && !k.last.ranked && k.last.row != original.row {
			return orderUnknown
		}
	case k.last.original, k.letter.exists && newest == original:
		return newerRowGone
	case k.letter.exists && !k.letter.listed: // the pruner keeps the later rows of a listed one, so the record is older
		return newerRowGone
	}
	return ""
}
