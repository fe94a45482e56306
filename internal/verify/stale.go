package verify

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// suspect is a key whose newest selected event is followed in Kafka by an older one.
type suspect struct {
	newest uint32 // index into chunk.events
	last   uint32 // the event of the key's last record that has a selected row

	hadDeadLetter bool // one of the key's delivered events has a dead letter

	// Set by readKeyEnds.
	partition  *partition
	scattered  bool // the key has records in several partitions, so none is its last
	endsOnLast bool // no record of a pruned or unselected row follows
}

// findSuspects returns the chunk's suspects by key hash.
func (a *audit) findSuspects() map[uint64]*suspect {
	c := &a.chunk
	indexes := make([]uint32, 0, len(c.events))
	for i := range c.events {
		if e := &c.events[i]; e.found && a.targets[e.target].topic.order != NoOrder {
			indexes = append(indexes, uint32(i))
		}
	}
	c.sortByKey(indexes)
	suspects := map[uint64]*suspect{}
	for key := range c.keys(indexes) {
		newest, last := key[len(key)-1], key[0]
		for _, i := range key {
			if c.events[i].lastRecord > c.events[last].lastRecord {
				last = i
			}
		}
		if e := &c.events[newest]; a.targets[e.target].topic.precedes(&c.events[last], e) {
			suspects[e.key] = &suspect{newest: newest, last: last}
		}
	}
	return suspects
}

// precedes reports whether the first of two events of one key is known to be older.
func (t *topic) precedes(older, newer *event) bool {
	bothOriginal := older.arrival != 0 && newer.arrival != 0
	switch {
	case older.rank >= newer.rank:
		return false
	case t.order == TransactionOrder: // the first deliveries must confirm it, and cleanup may have removed them
		return bothOriginal && older.arrival < newer.arrival && !t.truncated && !t.shifted && !t.compacted
	case t.table.OrderBy == "" && older.rank <= 0: // the row has no position
		return false
	case bothOriginal && older.arrival > newer.arrival:
		// If the transaction ids contradict the ranks too, the ranks are wrong, as after a sequence was set back.
		return int32(older.txn-newer.txn) < 0
	}
	return true
}

// markStale changes the verdict of each matching event whose key ends on an older one.
func (a *audit) markStale(ctx context.Context, suspects map[uint64]*suspect, verdicts []verdict) error {
	topicOf := func(s *suspect) *topic { return a.targets[a.chunk.events[s.newest].target].topic }
	for i := range a.chunk.events {
		if e := &a.chunk.events[i]; e.deadLettered && e.found && suspects[e.key] != nil {
			suspects[e.key].hadDeadLetter = true
		}
	}
	read := map[*topic]bool{}
	for _, s := range suspects {
		t := topicOf(s)
		if !read[t] {
			read[t] = true
			if err := a.readKeyEnds(ctx, t, suspects); err != nil {
				return err
			}
		}
		switch {
		case verdicts[s.newest] != matching || s.scattered || !s.endsOnLast:
		case t.blocked:
			verdicts[s.newest] = behindOpenTransaction
		default:
			verdicts[s.newest] = stale
			if a.staleEnds != nil && a.chunk.events[s.last].resentLast {
				a.staleEnds[len(a.verdicts)+int(s.last)] = s.hadDeadLetter
			}
		}
	}
	return nil
}

// readKeyEnds reads a topic again, because the first read keeps nothing of records without a selected row.
func (a *audit) readKeyEnds(ctx context.Context, t *topic, suspects map[uint64]*suspect) error {
	var rec router.Record
	for _, p := range t.partitions {
		offsets, err := a.cfg.Kafka.Offsets(ctx, p.Partition)
		if err != nil {
			return err
		}
		err = a.cfg.Kafka.Read(ctx, p.Partition, offsets, func(fetched kafkaread.Record) error {
			a.count(&a.progress.Records)
			if s := suspects[a.hasher.key(t, fetched.Key)]; s != nil {
				convert(fetched, &rec)
				s.scattered = s.scattered || s.partition != nil && s.partition != p
				s.partition, s.endsOnLast = p, a.hasher.id(rec.ID()) == a.chunk.events[s.last].id
			}
			return nil
		})
		if errors.Is(err, kafkaread.ErrOpenTransaction) {
			t.blocked = true
		} else if err != nil {
			return err
		}
	}
	return nil
}
