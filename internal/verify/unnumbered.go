package verify

import (
	"slices"
	"strings"

	positions "github.com/outbox-relay/outbox-relay/internal/progress/cursor"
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

// mayHideDeadLetters reports that position 0 is open, and that Kafka has removed dead letters that no redrive has seen.
func (t *sourceTable) mayHideDeadLetters(plan *Plan) bool {
	if t.recorded == nil || !t.recorded.ListsUnnumbered() {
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
