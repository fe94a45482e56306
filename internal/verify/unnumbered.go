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
	if plan.stillUnlisted || plan.lateUnlisted || t.mayHideDeadLetters(plan) {
		open.Add(positions.Range{Lo: 0, Hi: 0})
	}
	return open
}

// findLateUnlisted looks for a dead letter of this relay that is newer than the census and has no listed row. It may
// be that of a row at position 0, which the plan has not sent.
func (p *Plan) findLateUnlisted(ctx context.Context) error {
	r := p.redrive
	now, err := newCensus(ctx, r.cfg)
	if err != nil {
		return fmt.Errorf("look for new dead letters: %w", err)
	}
	known := r.census.partitions
	for i := range min(len(known), len(now.partitions)) {
		now.partitions[i].handled.next = known[i].offsets.End
	}
	err = now.readUnhandled(ctx, r.cfg.Kafka, func(partition kafkaread.Partition, offset int64, rec *router.Record) {
		listed := int(partition.ID) < len(known) && known[partition.ID].listedLater[offset]
		p.lateUnlisted = p.lateUnlisted || (!listed && writtenBy(r.cfg.Connector, rec))
	})
	if err != nil {
		return fmt.Errorf("read the new dead letters: %w", err)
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
