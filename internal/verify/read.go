package verify

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// readTopics reads the chunk's topics from their read positions to their current ends.
func (a *audit) readTopics(ctx context.Context) error {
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

func (a *audit) readPartition(ctx context.Context, t *topic, p *partition) error {
	offsets, err := a.cfg.Kafka.Offsets(ctx, p.Partition)
	if err != nil {
		return err
	}
	if offsets.Start != p.start && offsets.Start > p.next {
		t.shifted = t.shifted || p.next > 0
		p.start, p.edge = offsets.Start, retentionEdge{}
	}
	offsets.Start = max(offsets.Start, p.next)
	unaccounted := offsets.End - offsets.Start
	var rec router.Record
	err = a.cfg.Kafka.Read(ctx, p.Partition, offsets, func(fetched kafkaread.Record) error {
		unaccounted--
		p.next = fetched.Offset + 1
		convert(fetched, &rec)
		if i := a.matchRecord(t, p, &rec); i >= 0 && a.located != nil {
			a.located.addRecord(len(a.verdicts)+i, locationOf(p.Partition, fetched, &rec))
		}
		return nil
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

// matchRecord returns the index of the record's event in the chunk, or -1.
func (a *audit) matchRecord(t *topic, p *partition, rec *router.Record) int {
	a.count(&a.progress.Records)
	t.records++
	i, original := -1, rec.Header(ResentHeader) == nil
	if id := rec.ID(); id != nil {
		i = a.find(t, a.hasher.id(id))
		if original {
			p.edge.noteTimestamp(rec.Timestamp)
		}
	}
	if t.compactable {
		if key := a.hasher.key(t, rec.Key); i < 0 || !original || key != a.chunk.events[i].key {
			a.chunk.addOtherKey(key)
		}
	}
	if i < 0 {
		return i
	}
	e := &a.chunk.events[i]
	t.hits++
	if e.found {
		t.Duplicates++
	}
	a.chunk.records++
	e.found, e.lastRecord, e.resentLast = true, a.chunk.records, !original
	if e.target != p.target && e.target != t.anyPartition {
		t.OtherPartition++
	}
	if original && e.arrival == 0 {
		a.chunk.arrivals++
		e.arrival = a.chunk.arrivals
		t.noteArrival(p, e, rec.Timestamp)
	}
	if !e.equal {
		e.equal = a.hasher.content(rec) == e.content
		a.sampleDifference(t, len(a.verdicts)+i, e.equal, rec)
	}
	return i
}

// sampleDifference keeps the digests of some different records, to name the differing parts later.
// There are spares because a later record, such as a resent one, may still match.
func (a *audit) sampleDifference(t *topic, row int, equal bool, rec *router.Record) {
	const spares = 10_000
	_, sampled := a.differences[row]
	switch {
	case equal && sampled:
		delete(a.differences, row)
		t.samples--
	case !equal && !sampled && (t.samples < maxExamples || len(a.differences) < spares):
		a.differences[row] = a.hasher.digest(rec)
		t.samples++
	}
}
