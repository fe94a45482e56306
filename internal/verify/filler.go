package verify

import (
	"context"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	positions "github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
)

// Joined ranges of dead letters include delivered rows, which package progress calls filler. This file only guesses
// which rows those are. The progress row's checksum rejects a wrong guess, and every listed row then stays listed.

// UnlistFiller implements Source.
func (d *Database) UnlistFiller(ctx context.Context, cfg Config) error {
	joined := slices.DeleteFunc(slices.Clone(d.tables), func(t *sourceTable) bool { return t.listedSQL() == "" || !t.recorded.HasFiller })
	if len(joined) == 0 {
		return nil
	}
	index, err := readCopies(ctx, cfg)
	if err != nil && !unreadable(err) {
		return err
	}
	for _, t := range joined {
		if err := d.unlistFillerOf(ctx, t, index); err != nil {
			return err
		}
	}
	return nil
}

// unlistFillerOf makes two guesses. Ids identify corrected rows, and content tells apart the tables or relays that share ids.
func (d *Database) unlistFillerOf(ctx context.Context, t *sourceTable, index *copyIndex) error {
	var byID, byContent progress.Copies
	all := *t
	all.listed = t.recorded.Positions // the checksum also covers the positions that cannot be closed yet
	err := d.scanTable(ctx, &all, replication.Selection{Where: all.listedSQL(), OrderBy: t.PositionColumn}, func(row *Row) error {
		index.meter.countRow()
		id := index.hasher.id(row.idHeader())
		addCopies(&byID, row, index.byID[id])
		addCopies(&byContent, row, index.byContent[id^uint64(index.deadLetterOf(row))])
		return nil
	})
	if err != nil {
		return err
	}
	for _, guess := range []progress.Copies{byID, byContent} {
		proven, err := d.store().WithoutFiller(ctx, d.snapshot.Conn(), t.recorded, guess)
		if err != nil {
			return err
		}
		if proven != "" {
			t.listed, t.copied = proven, guess.All
			break
		}
	}
	return nil
}

func addCopies(copies *progress.Copies, row *Row, count int) {
	at := positions.Range{Lo: row.OpenAt, Hi: row.OpenAt}
	if count > 0 {
		copies.All.Add(at)
	}
	if count > 1 {
		copies.Duplicated.Add(at)
	}
}

// copyIndex counts the records of the dead-letter topic, for up to maxMarks ids.
type copyIndex struct {
	matcher
	meter     meter
	byID      map[uint64]int
	byContent map[uint64]int // of this relay, by id and content
}

// readCopies returns what it has read even with an error.
func readCopies(ctx context.Context, cfg Config) (*copyIndex, error) {
	index := &copyIndex{matcher: newMatcher(cfg), meter: newMeter(cfg.Progress), byID: map[uint64]int{}, byContent: map[uint64]int{}}
	census, err := newCensus(ctx, cfg)
	if err != nil {
		return index, err
	}
	return index, census.readUnhandled(ctx, cfg.Kafka, index.add)
}

func (c *copyIndex) add(p kafkaread.Partition, offset int64, rec *router.Record) {
	c.meter.countRecord()
	if len(c.byID) == maxMarks {
		return
	}
	d := c.newDeadLetter(p, offset, rec)
	c.byID[d.id]++
	if !d.foreign {
		for _, content := range slices.Compact([]uint32{d.asRecord, d.asRow}) {
			c.byContent[d.id^uint64(content)]++
		}
	}
}
