package verify

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// record is what an audit keeps of a Kafka record until it is matched: 64 bytes, without pointers.
type record struct {
	id           uint64
	key          uint64
	number       uint64 // counts the records that were read, from 1
	content      content
	context      contextHeaders
	incomparable incomparable
	place        recordPlace
}

// recordPlace is a Location without pointers.
type recordPlace struct {
	offset    int64
	timestamp int64  // in Unix milliseconds
	partition uint32 // index into audit.targets
	resent    bool
}

// readTopics reads the windows of the chunk's topics, from their read positions to their current ends.
func (a *audit) readTopics(ctx context.Context) error {
	if err := a.expectRecords(ctx); err != nil {
		return err
	}
	a.order = unsorted
	for _, t := range a.topics {
		if !t.inChunk {
			continue
		}
		if err := a.describe(ctx, t); err != nil {
			return err
		}
		t.blocked = false
		for _, p := range t.partitions {
			if err := a.readPartition(ctx, t, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// expectRecords tells the meter how much readTopics will read. The read lists the offsets again when it reaches a
// partition, because retention may have moved them by then.
func (a *audit) expectRecords(ctx context.Context) error {
	if a.cfg.Progress == nil {
		return nil
	}
	steps := a.matchingSteps(a.rows)
	for _, to := range a.targets {
		if p := to.partition; p != nil && to.topic.inChunk && p.window.Len() > 0 {
			offsets, err := a.cfg.Kafka.Offsets(ctx, p.Partition)
			if err != nil {
				return err
			}
			offsets.Start = max(offsets.Start, p.next)
			steps += int(offsets.Intersect(p.window).Len())
		}
	}
	a.meter.expect(steps)
	return nil
}

func (a *audit) readPartition(ctx context.Context, t *topic, p *partition) error {
	if p.window.Len() == 0 {
		return nil
	}
	offsets, err := a.cfg.Kafka.Offsets(ctx, p.Partition)
	if err != nil {
		return err
	}
	if offsets.Start != p.start && offsets.Start > p.next {
		t.shifted = t.shifted || p.next > 0
		p.start, p.edge = offsets.Start, retentionEdge{}
	}
	offsets.Start = max(offsets.Start, p.next)
	offsets = offsets.Intersect(p.window)
	unaccounted := offsets.Len()
	var rec router.Record
	err = a.cfg.Kafka.Read(ctx, p.Partition, offsets, func(fetched kafkaread.Record) error {
		unaccounted--
		p.next = fetched.Offset + 1
		convert(fetched, &rec)
		parts, err := a.avro.prepareRecord(ctx, t.Topic, &rec)
		if err != nil {
			return err
		}
		a.addRecord(t, p, fetched.Offset, &rec, parts)
		return a.spill.failure()
	})
	switch {
	case errors.Is(err, kafkaread.ErrOpenTransaction):
		t.blocked = true
	case err != nil:
		return err
	default:
		p.next = offsets.End
	}
	t.truncated = t.truncated || p.start > 0
	if unaccounted <= 0 {
		return nil
	}
	// Transactions leave such gaps too, but so do compaction and a deletion during the read.
	t.compacted = t.compactable
	after, err := a.cfg.Kafka.Offsets(ctx, p.Partition)
	t.shifted = t.shifted || after.Start > offsets.Start
	return err
}

// convert fills rec, reusing the header names of the previous record to avoid allocations.
func convert(fetched kafkaread.Record, rec *router.Record) {
	previous := rec.Headers
	*rec = router.Record{Key: fetched.Key, Value: fetched.Value, Timestamp: fetched.Timestamp.UnixMilli(), Headers: previous[:0]}
	for i, h := range fetched.Headers {
		header := router.Header{Value: h.Value}
		if i < len(previous) && previous[i].Key == string(h.Key) {
			header.Key = previous[i].Key
		} else {
			header.Key = string(h.Key)
		}
		rec.Headers = append(rec.Headers, header)
	}
}

func (a *audit) addRecord(t *topic, p *partition, offset int64, rec *router.Record, parts incomparable) {
	a.meter.countRecord()
	t.records++
	a.recordsRead++
	r := record{
		key:    a.hasher.key(t, rec.Key),
		number: a.recordsRead,
		place:  recordPlace{offset: offset, timestamp: rec.Timestamp, partition: p.target, resent: rec.Header(ResentHeader) != nil},
	}
	id := rec.ID()
	if id == nil {
		a.noteOtherKey(t, r.key)
		return
	}
	if !r.place.resent {
		p.edge.noteTimestamp(rec.Timestamp)
	}
	r.id, r.content, r.context = a.hasher.id(id), a.hasher.content(rec), contextHeadersOf(rec)
	if a.redrive == nil { // In doubt, a redrive sends a duplicate.
		r.incomparable = parts
	}
	if a.spill != nil {
		a.spill.records.add(bucketOf(r.id), r)
	} else {
		a.matchRecord(&r)
	}
}

func (a *audit) noteOtherKey(t *topic, key uint64) {
	if t.compactable {
		a.otherKeys.add(key)
	}
}

// matchRecord notes a record in its event, if the chunk has that. It must get the records of an event in the order of reading.
func (a *audit) matchRecord(r *record) {
	at := r.place
	t := a.targets[at.partition].topic
	e := a.eventFor(t, r)
	a.ends.noteRecord(t, r, e)
	if e == nil || at.resent || r.key != e.key {
		a.noteOtherKey(t, r.key)
	}
	if e == nil {
		return
	}
	t.hits++
	t.recordsByContext[r.context]++
	if e.found() {
		t.Duplicates++
	}
	e.lastRecord = r.number
	if e.target != at.partition && e.target != t.anyPartition {
		t.OtherPartition++
	}
	if !at.resent && e.arrival == 0 {
		e.arrival, e.arrivedIn = r.number, at.partition
		t.noteClock(e, at.timestamp)
	}
	if e.match != identical {
		e.match = max(e.match, a.hasher.compare(e, r.content))
		if e.match == onlyID && r.mayEqual(e, a.hasher.key(t, nil)) {
			e.match = otherSchema
		}
		a.sampleDifference(t, e, at)
	}
	if a.located != nil {
		a.located.addRecord(int(e.row), at.location(a.targets[at.partition].partition.Partition))
	}
}

// eventFor returns the event that has a record's id, or nil. An audit reports any such record. A redrive orders a key's
// events by their records, so it disregards those that appear to belong to another table's row.
func (a *audit) eventFor(t *topic, r *record) *event {
	e := a.find(t, r.id)
	if e == nil || a.redrive == nil {
		return e
	}
	switch delivers := a.hasher.compare(e, r.content).delivered(); {
	case r.key != e.key, !delivers && e.match.delivered():
		return nil
	case delivers && e.match == onlyID:
		e.arrival = 0
	}
	return e
}

// sampleDifference keeps the places of some different records, to name the differing parts later.
// There are spares because a later record, such as a resent one, may still match.
func (a *audit) sampleDifference(t *topic, e *event, at recordPlace) {
	const spares = 10_000
	_, sampled := a.differences[e.row]
	switch differs := e.match != identical && e.match != otherSchema; {
	case !differs && sampled:
		delete(a.differences, e.row)
		t.samples--
	case differs && !sampled && (t.samples < maxExamples || len(a.differences) < spares):
		a.differences[e.row] = at
		t.samples++
	}
}

// digestAt reads one record again. It returns nil if Kafka has removed the record.
func (a *audit) digestAt(ctx context.Context, at recordPlace) (d digest, err error) {
	p := a.targets[at.partition].partition.Partition
	err = a.cfg.Kafka.Read(ctx, p, kafkaread.Range{Start: at.offset, End: at.offset + 1}, func(fetched kafkaread.Record) error {
		var rec router.Record
		convert(fetched, &rec)
		_, err := a.avro.prepareRecord(ctx, p.Topic, &rec)
		d = a.hasher.digest(&rec)
		return err
	})
	return d, err
}
