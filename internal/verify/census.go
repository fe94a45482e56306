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
	owned   []uint64 // a bit set, from offsets.Start
}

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
		c.partitions = append(c.partitions, censusPartition{Partition: p, offsets: offsets, owned: make([]uint64, (offsets.End-offsets.Start)/64+1)})
	}
	return c, nil
}

func (c *census) empty() bool {
	return !slices.ContainsFunc(c.partitions, func(p censusPartition) bool { return p.offsets.Start < p.offsets.End })
}

func (c *census) setOwned(partition int32, offset int64) {
	if int(partition) >= len(c.partitions) {
		return
	}
	if p := &c.partitions[partition]; p.offsets.Start <= offset && offset < p.offsets.End {
		i := offset - p.offsets.Start
		p.owned[i/64] |= 1 << (i % 64)
	}
}

// wroteDeadLetter reports false if the headers name another relay, which shares the topic.
func (c *census) wroteDeadLetter(rec *router.Record) bool {
	name := rec.Header("__connect.errors.connector.name")
	return name == nil || string(name.Value) == c.connector
}

// countUnowned counts the dead letters of one event once, for the first maxMarks events.
func (c *census) countUnowned(ctx context.Context, kafka Kafka, h hasher) (count int, err error) {
	seen := map[uint64]bool{}
	var rec router.Record
	for _, p := range c.partitions {
		err := kafka.Read(ctx, p.Partition, p.offsets, func(fetched kafkaread.Record) error {
			if i := fetched.Offset - p.offsets.Start; p.owned[i/64]&(1<<(i%64)) != 0 {
				return nil
			}
			convert(fetched, &rec)
			event := h.chain(h.chain(h.id(rec.ID()), rec.Key), rec.Value)
			if c.wroteDeadLetter(&rec) && !seen[event] {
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
