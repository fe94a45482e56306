package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

// census is a redrive's list of the dead-letter topic. It covers only the dead letters that precede the snapshot,
// because the row of a later one may not be visible in it. Only its bookmarks can go further; see passListed.
type census struct {
	partitions []censusPartition
}

type censusPartition struct {
	kafkaread.Partition
	offsets kafkaread.Range
	handled bookmark // an earlier redrive has dealt with the dead letters up to here
	last    bookmark

	// By the offset from offsets.Start.
	exact bitSet // a row has the dead letter's content
	owned bitSet // that, or the dead letter is taken for that of a corrected row

	listedLater map[int64]bool // the offsets, from offsets.End on, of dead letters that have the content of a listed row
}

// bookmark is a place in a partition of the dead-letter topic. The timestamp of the record before that place shows
// whether the topic is still the same.
type bookmark struct {
	next      int64
	timestamp int64
}

const bookmarkFormat = "%d@%d"

type bitSet []uint64

func newBitSet(size int64) bitSet { return make(bitSet, size/64+1) }
func (s bitSet) add(i int64)      { s[i/64] |= 1 << (i % 64) }
func (s bitSet) has(i int64) bool { return s[i/64]&(1<<(i%64)) != 0 }

func newCensus(ctx context.Context, cfg Config) (*census, error) {
	partitions, err := cfg.deadLetterPartitions(ctx)
	if err != nil {
		return nil, err
	}
	c := &census{}
	for _, p := range partitions {
		offsets, err := cfg.Kafka.Offsets(ctx, p)
		if err != nil {
			return nil, err
		}
		c.partitions = append(c.partitions, censusPartition{
			Partition: p, offsets: offsets, exact: newBitSet(offsets.Len()), owned: newBitSet(offsets.Len()), listedLater: map[int64]bool{},
		})
	}
	return c, nil
}

// resume takes each table's result of bookmarks. It ignores one that is malformed or belongs to another topic.
func (c *census) resume(ctx context.Context, kafka Kafka, stored []string) error {
	slices.Sort(stored)
	for n, text := range slices.Compact(stored) {
		fields := strings.Fields(text)
		for i := range c.partitions {
			p := &c.partitions[i]
			mark, err := p.confirmedBookmark(ctx, kafka, fields)
			if err != nil {
				return err
			}
			if n == 0 || mark.next < p.handled.next {
				p.handled, p.last = mark, mark
			}
		}
	}
	return nil
}

func (p *censusPartition) confirmedBookmark(ctx context.Context, kafka Kafka, fields []string) (confirmed bookmark, err error) {
	mark := parseBookmark(fields, int(p.ID))
	before := kafkaread.Range{Start: mark.next - 1, End: mark.next}.Intersect(p.offsets)
	if before.Len() == 0 {
		return bookmark{}, nil
	}
	err = kafka.Read(ctx, p.Partition, before, func(fetched kafkaread.Record) error {
		if fetched.Timestamp.UnixMilli() == mark.timestamp {
			confirmed = mark
		}
		return nil
	})
	return confirmed, err
}

func parseBookmark(fields []string, partition int) (mark bookmark) {
	if partition >= len(fields) {
		return bookmark{}
	}
	if _, err := fmt.Sscanf(fields[partition], bookmarkFormat, &mark.next, &mark.timestamp); err != nil {
		return bookmark{}
	}
	return mark
}

// noteListed takes a dead letter that has the content of a listed row.
func (c *census) noteListed(d *deadLetter) {
	if int(d.partition) >= len(c.partitions) {
		return
	}
	if p := &c.partitions[d.partition]; d.offset >= p.offsets.End && len(p.listedLater) < maxMarks {
		p.listedLater[d.offset] = true
	}
}

func (c *census) isListedLater(p kafkaread.Partition, offset int64) bool {
	return int(p.ID) < len(c.partitions) && c.partitions[p.ID].listedLater[offset]
}

// passListed moves each bookmark beyond the census, up to the first dead letter that has no listed row. The redrive
// closes a listed one or leaves it listed, so no later redrive needs the topic to find it. If it found a closed one
// there, it would have to doubt the end of its key.
func (c *census) passListed(ctx context.Context, kafka Kafka) error {
	for i := range c.partitions {
		p := &c.partitions[i]
		if len(p.listedLater) == 0 {
			continue
		}
		later := kafkaread.Range{Start: p.offsets.End, End: slices.Max(slices.Collect(maps.Keys(p.listedLater))) + 1}
		allListed := true
		err := kafka.Read(ctx, p.Partition, later, func(fetched kafkaread.Record) error {
			if allListed = allListed && p.listedLater[fetched.Offset]; allListed {
				p.last = bookmark{next: fetched.Offset + 1, timestamp: fetched.Timestamp.UnixMilli()}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// bookmarks says how far readUnhandled and passListed have read each partition.
func (c *census) bookmarks() string {
	var fields []string
	for _, p := range c.partitions {
		fields = append(fields, fmt.Sprintf(bookmarkFormat, p.last.next, p.last.timestamp))
	}
	return strings.Join(fields, " ")
}

// readUnhandled visits the dead letters that no earlier redrive has dealt with.
func (c *census) readUnhandled(ctx context.Context, kafka Kafka, visit func(p kafkaread.Partition, offset int64, rec *router.Record)) error {
	var rec router.Record
	for i := range c.partitions {
		p := &c.partitions[i]
		unhandled := kafkaread.Range{Start: max(p.offsets.Start, p.handled.next), End: p.offsets.End}
		err := kafka.Read(ctx, p.Partition, unhandled, func(fetched kafkaread.Record) error {
			convert(fetched, &rec)
			p.last = bookmark{next: fetched.Offset + 1, timestamp: rec.Timestamp}
			visit(p.Partition, fetched.Offset, &rec)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *census) empty() bool {
	return !slices.ContainsFunc(c.partitions, func(p censusPartition) bool { return p.offsets.Start < p.offsets.End })
}

// truncated reports that Kafka has deleted the oldest dead letters.
func (c *census) truncated() bool {
	return slices.ContainsFunc(c.partitions, func(p censusPartition) bool { return p.offsets.Start > 0 })
}

// find returns the partition of a dead letter and its index there, or nil if the census does not cover it.
func (c *census) find(d *deadLetter) (*censusPartition, int64) {
	if int(d.partition) >= len(c.partitions) {
		return nil, 0
	}
	if p := &c.partitions[d.partition]; p.offsets.Start <= d.offset && d.offset < p.offsets.End {
		return p, d.offset - p.offsets.Start
	}
	return nil, 0
}

func (c *census) setOwned(d *deadLetter) {
	if p, i := c.find(d); p != nil {
		p.owned.add(i)
	}
}

func (c *census) setExact(d *deadLetter) {
	if p, i := c.find(d); p != nil {
		p.owned.add(i)
		p.exact.add(i)
	}
}

func (c *census) isOwned(d *deadLetter) bool {
	p, i := c.find(d)
	return p != nil && p.owned.has(i)
}

func (c *census) isExact(d *deadLetter) bool {
	p, i := c.find(d)
	return p != nil && p.exact.has(i)
}

func (c *census) isHandled(d *deadLetter) bool {
	p, _ := c.find(d)
	return p != nil && d.offset < p.handled.next
}
