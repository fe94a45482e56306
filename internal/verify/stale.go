package verify

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// maxSuspects bounds the memory for suspects. The topics are read once more for each group of this size.
const maxSuspects = 500_000

// suspect is a key whose newest selected event is followed in Kafka by an older one.
type suspect struct {
	topic     *topic
	newestRow uint32

	lastID uint64 // of the key's last record that has a selected row

	// Set by readKeyEnds.
	scattered  bool // the key has records in several partitions, so none is its last
	endsOnLast bool // no record of a pruned or unselected row follows
	partition  *partition
}

func newSuspect(h *keyHistory) *suspect {
	return &suspect{topic: h.topic, newestRow: h.newest.row, lastID: h.last.id}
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
		return older.txn < newer.txn
	}
	return true
}

// markStale sets the verdict of the newest event of each suspect whose key does end on an older one.
func (a *audit) markStale(ctx context.Context, suspects map[uint64]*suspect) error {
	read := map[*topic]bool{}
	for _, s := range suspects {
		t := s.topic
		if !read[t] {
			read[t] = true
			if err := a.readKeyEnds(ctx, t, suspects); err != nil {
				return err
			}
		}
		switch {
		case s.scattered || !s.endsOnLast:
		case t.blocked:
			a.verdicts.set(int(s.newestRow), behindOpenTransaction)
		default:
			a.verdicts.set(int(s.newestRow), stale)
		}
	}
	return nil
}

// readKeyEnds reads a topic again, because the first read keeps nothing of records without a selected row.
func (a *audit) readKeyEnds(ctx context.Context, t *topic, suspects map[uint64]*suspect) error {
	var rec router.Record
	a.meter.expect(t.records + a.rows) // and then the second scan
	for _, p := range t.partitions {
		offsets, err := a.cfg.Kafka.Offsets(ctx, p.Partition)
		if err != nil {
			return err
		}
		err = a.cfg.Kafka.Read(ctx, p.Partition, offsets.Intersect(p.window), func(fetched kafkaread.Record) error {
			a.meter.countRecord()
			if s := suspects[a.hasher.key(t, fetched.Key)]; s != nil {
				convert(fetched, &rec)
				s.scattered = s.scattered || s.partition != nil && s.partition != p
				s.partition, s.endsOnLast = p, a.hasher.id(rec.ID()) == s.lastID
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
