package verify

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	positions "github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/router"
)

// The rows that are older than the position column share position 0. A redrive finds the dead letters among them as it
// finds unlisted ones, in the dead-letter topic. It must not send the other rows, which may be years old.

// staysOpen returns the positions of a table that a plan must not close.
func (t *sourceTable) staysOpen(plan *Plan) positions.Ranges {
	open := slices.Clone(plan.stillListed[t.Name])
	if plan.stillUnlisted || t.mayHideDeadLetters(plan) {
		open.Add(positions.Range{Lo: 0, Hi: 0})
	}
	return open
}

// staysOpenNow is staysOpen with position 0, if a row there may have become a dead letter since the census.
func (t *sourceTable) staysOpenNow(ctx context.Context, plan *Plan, late *lateLetters) (positions.Ranges, error) {
	open := t.staysOpen(plan)
	if !t.listsUnnumbered() || open.Contains(0) {
		return open, nil
	}
	if err := late.read(ctx); err != nil {
		return nil, fmt.Errorf("look for new dead letters: %w", err)
	}
	if late.unlisted {
		open.Add(positions.Range{Lo: 0, Hi: 0})
	}
	return open, nil
}

// lateLetters follows the dead-letter topic from the end of the census.
type lateLetters struct {
	redrive  *Redrive
	next     map[int32]int64 // the first unread offset, by partition
	unlisted bool            // one of them may be this relay's, and has no listed row
}

func newLateLetters(r *Redrive) *lateLetters {
	l := &lateLetters{redrive: r, next: map[int32]int64{}}
	for _, p := range r.census.partitions {
		l.next[p.ID] = p.offsets.End
	}
	return l
}

// read continues to the present end of each partition, also of those that the census lacks.
func (l *lateLetters) read(ctx context.Context) error {
	if l.unlisted {
		return nil
	}
	cfg := l.redrive.cfg
	ends, err := cfg.Kafka.Ends(ctx, cfg.DeadLetterTopic)
	if err != nil {
		return err
	}
	var rec router.Record
	for id, end := range ends {
		p := kafkaread.Partition{Topic: cfg.DeadLetterTopic, ID: int32(id)}
		err := cfg.Kafka.Read(ctx, p, kafkaread.Range{Start: l.next[p.ID], End: end}, func(fetched kafkaread.Record) error {
			convert(fetched, &rec)
			l.unlisted = l.unlisted || (writtenBy(cfg.Connector, &rec) && !l.redrive.census.isListedLater(p, fetched.Offset))
			return nil
		})
		if err != nil {
			return err
		}
		l.next[p.ID] = end
	}
	return nil
}

func (t *sourceTable) listsUnnumbered() bool {
	return t.recorded != nil && t.recorded.ListsUnnumbered()
}

// mayHideDeadLetters reports that position 0 is open, and that Kafka has removed dead letters that no redrive has seen.
func (t *sourceTable) mayHideDeadLetters(plan *Plan) bool {
	if !t.listsUnnumbered() {
		return false
	}
	census, bookmarks := plan.redrive.census, strings.Fields(t.recorded.Bookmark)
	return census.empty() || slices.ContainsFunc(census.partitions, func(p censusPartition) bool {
		return p.offsets.Start > parseBookmark(bookmarks, int(p.ID)).next
	})
}

// ManualClosures returns an SQL statement for each table in which no redrive can close position 0.
func (d *Database) ManualClosures(plan *Plan) (statements []string) {
	for _, t := range d.tables {
		if t.mayHideDeadLetters(plan) {
			statements = append(statements, d.store().CloseUnnumberedSQL(t.oid))
		}
	}
	return statements
}
