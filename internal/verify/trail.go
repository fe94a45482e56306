package verify

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// keyTrail follows the records of a dead letter's key, to tell whether an earlier redrive has finished it. If the last
// resent event is older than the relay's own event before it, that run was interrupted or overtaken.
type keyTrail struct {
	topic        *topic
	lastOriginal []byte // id headers
	lastResent   []byte
	beforeResent []byte // lastOriginal at the time of lastResent
	unfinished   bool
}

func (k *keyTrail) add(id []byte, resent bool) {
	if resent {
		k.lastResent, k.beforeResent = bytes.Clone(id), k.lastOriginal
	} else {
		k.lastOriginal = bytes.Clone(id)
	}
}

// findRecords looks for the records of candidates, which are sorted by their time.
func (t *triage) findRecords(ctx context.Context, candidates []*candidate) error {
	trails := map[uint64]*keyTrail{}
	expected := map[*partition][]*candidate{}
	for _, c := range candidates {
		to := t.targets[c.target]
		if trails[c.key] == nil {
			trails[c.key] = &keyTrail{topic: to.topic}
		}
		c.trail = trails[c.key]
		for _, p := range to.topic.partitions {
			if to.partition == nil || to.partition == p {
				expected[p] = append(expected[p], c)
			}
		}
	}
	for p, candidates := range expected {
		if err := t.searchPartition(ctx, p, candidates, trails); err != nil {
			return err
		}
	}
	return t.judgeTrails(ctx, trails)
}

var errFarEnough = errors.New("the record was found, and its resend has ended")

// searchPartition reads from each candidate's time until a little after the resend that has its record. It reads no offset twice.
func (t *triage) searchPartition(ctx context.Context, p *partition, candidates []*candidate, trails map[uint64]*keyTrail) error {
	topic := t.targets[p.target].topic
	byID := map[uint64][]*candidate{}
	for _, c := range candidates {
		byID[c.id] = append(byID[c.id], c)
	}
	unread, err := t.cfg.Kafka.Offsets(ctx, p.Partition)
	if err != nil {
		return err
	}
	var rec router.Record
	for _, sought := range candidates {
		if sought.found() {
			continue
		}
		start, err := t.cfg.Kafka.OffsetAt(ctx, p.Partition, time.UnixMilli(sought.since))
		if err != nil {
			return err
		}
		unread.Start = max(unread.Start, start-searchMargin)
		var lastOfInterest int64
		err = t.cfg.Kafka.Read(ctx, p.Partition, unread, func(fetched kafkaread.Record) error {
			if sought.found() && fetched.Offset > lastOfInterest+searchMargin {
				return errFarEnough
			}
			t.meter.countRecord()
			unread.Start = fetched.Offset + 1
			convert(fetched, &rec)
			resent := rec.Header(ResentHeader) != nil
			for _, c := range byID[t.hasher.id(rec.ID())] {
				c.match, lastOfInterest = onlyID, fetched.Offset
				if !resent {
					c.arrival = 1 // only whether there is one matters
				}
			}
			if trail := trails[t.hasher.key(topic, rec.Key)]; trail != nil {
				if trail.add(rec.ID(), resent); resent {
					lastOfInterest = fetched.Offset
				}
			}
			return nil
		})
		if errors.Is(err, kafkaread.ErrOpenTransaction) {
			return nil // the remaining ones stay open
		}
		if !errors.Is(err, errFarEnough) {
			return err // at the partition's end, no other candidate can follow
		}
	}
	return nil
}

// judgeTrails looks up the ranks of the two events that decide each trail.
func (t *triage) judgeTrails(ctx context.Context, trails map[uint64]*keyTrail) error {
	var ids [][]byte
	for _, k := range trails {
		if k.beforeResent != nil && !bytes.Equal(k.beforeResent, k.lastResent) {
			ids = append(ids, k.beforeResent, k.lastResent)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	type eventName struct {
		topic *topic
		id    uint64
	}
	ranks := map[eventName]int64{}
	err := t.scanIDs(ctx, ids, func(_ *Row, e event) { ranks[eventName{t.topicOfEvent(&e), e.id}] = e.rank })
	for _, k := range trails {
		original, hasOriginal := ranks[eventName{k.topic, t.hasher.id(k.beforeResent)}]
		resent, hasResent := ranks[eventName{k.topic, t.hasher.id(k.lastResent)}]
		k.unfinished = hasOriginal && hasResent && resent < original
	}
	return err
}
