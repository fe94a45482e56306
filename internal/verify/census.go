package verify

import (
	"context"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// census finds the dead letters that belong to no row, with one bit for each. It covers only those
// that precede the snapshot, because the row of a later one may not be visible in it.
type census struct {
	connector  string
	partitions []censusPartition
}

type censusPartition struct {
	kafkaread.Partition
	offsets kafkaread.Range
	owned   bitSet // by the offset from offsets.Start
	closed  bitSet // those that need no resend, and so no audit; see triage.go
}

type bitSet []uint64

func newBitSet(size int64) bitSet { return make(bitSet, size/64+1) }
func (s bitSet) add(i int64)      { s[i/64] |= 1 << (i % 64) }
func (s bitSet) has(i int64) bool { return s[i/64]&(1<<(i%64)) != 0 }

func newCensus(ctx context.Context, cfg Config) (*census, error) {
	partitions, err := cfg.deadLetterPartitions(ctx)
	if err != nil {
		return nil, err
	}
	c := &census{connector: cfg.Connector}
	for _, p := range partitions {
		offsets, err := cfg.Kafka.Offsets(ctx, p)
		if err != nil {
			return nil, err
		}
		c.partitions = append(c.partitions, censusPartition{Partition: p, offsets: offsets, owned: newBitSet(offsets.Len()), closed: newBitSet(offsets.Len())})
	}
	return c, nil
}

func (c *census) empty() bool {
	return !slices.ContainsFunc(c.partitions, func(p censusPartition) bool { return p.offsets.Start < p.offsets.End })
}

// truncated reports that Kafka has deleted the oldest dead letters.
func (c *census) truncated() bool {
	return slices.ContainsFunc(c.partitions, func(p censusPartition) bool { return p.offsets.Start > 0 })
}

// find returns the partition of a dead letter and its index there, or nil if the census does not cover it.
func (c *census) find(partition int32, offset int64) (*censusPartition, int64) {
	if c == nil || int(partition) >= len(c.partitions) {
		return nil, 0
	}
	if p := &c.partitions[partition]; p.offsets.Start <= offset && offset < p.offsets.End {
		return p, offset - p.offsets.Start
	}
	return nil, 0
}

func (c *census) setOwned(d *deadLetter) {
	if p, i := c.find(int32(d.partition), d.offset); p != nil {
		p.owned.add(i)
	}
}

func (c *census) setClosed(d *deadLetter) {
	if p, i := c.find(int32(d.partition), d.offset); p != nil {
		p.closed.add(i)
	}
}

// isClosed may be called on nil.
func (c *census) isClosed(partition int32, offset int64) bool {
	p, i := c.find(partition, offset)
	return p != nil && p.closed.has(i)
}

// countUnowned counts the dead letters of one event once, for the first maxMarks events.
func (c *census) countUnowned(ctx context.Context, kafka Kafka, h hasher) (count int, err error) {
	seen := map[uint64]bool{}
	var rec router.Record
	for _, p := range c.partitions {
		err := kafka.Read(ctx, p.Partition, p.offsets, func(fetched kafkaread.Record) error {
			if p.owned.has(fetched.Offset - p.offsets.Start) {
				return nil
			}
			convert(fetched, &rec)
			event := h.chain(h.chain(h.id(rec.ID()), rec.Key), rec.Value)
			if writtenBy(c.connector, &rec) && !seen[event] {
				count++
				if len(seen) < maxMarks {
					seen[event] = true
				}
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return count, nil
}
