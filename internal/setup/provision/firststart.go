package provision

import (
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
)

// isFirstStart is the rule that keeps a repeated setup from hiding a lost slot. A slot is useless without a
// publication and a table, and a relay leaves traces in the progress table and its setup in the outbox's comment.
func (p *planner) isFirstStart() bool {
	switch {
	case p.slot.State != dbstate.SlotMissing || p.rows == nil:
		return false
	case p.hasProgress():
		for _, row := range p.rows {
			if !row.AwaitsFirstStart {
				return false
			}
		}
		return p.slotRow == nil || p.slotRow.AwaitsFirstStart
	case p.neverHadAnEvent():
		return true
	case slices.ContainsFunc(p.outboxes, p.wasRelayed):
		return false
	case p.publication == nil:
		return true
	}
	_, hadSlot := p.publication.Slot()
	return !hadSlot && len(p.outboxes) == 0 && len(p.wanted) > 0
}

// wasRelayed reports that an outbox has a mark which may be this relay's. A migration's mark may be that of any relay,
// so it counts where no progress table says whose it is, as after a restore of the outbox alone.
func (p *planner) wasRelayed(t *table) bool {
	return t.HasMark(p.Script.Name) || (t.MarkedByMigration() && p.noRelayHasRows)
}

// neverHadAnEvent recognizes a database that was built from a dump of the schema. Beside a publication, it requires the
// progress table: without that, the position may be newer than events that were inserted and deleted at once.
func (p *planner) neverHadAnEvent() bool {
	return p.tracked && len(p.outboxes) > 0 && (p.publication == nil || p.tables[p.Script.Progress] != nil) &&
		!slices.ContainsFunc(p.outboxes, func(t *table) bool { return !t.neverUsed })
}

// firstStartSQL is the decision as a condition. A migration makes it when it runs.
func (p *planner) firstStartSQL() string {
	switch {
	case p.offline && slices.ContainsFunc(p.outboxes, func(t *table) bool { return p.wasRelayed(t) && !t.HasMark(p.Script.Name) }):
		return ddl.Never
	case p.offline:
		var existing []dbstate.Relation
		for _, t := range p.outboxes {
			existing = append(existing, t.Relation)
		}
		return p.Script.FirstStartSQL(existing)
	case p.first:
		return ddl.Always
	}
	return ddl.Never
}

// lostItsProgress reports a polled outbox that was relayed before, as in the database that a dump came from.
func (p *planner) lostItsProgress(t *table) bool {
	return !p.streams() && !p.hasProgress() && p.slot.State == dbstate.SlotMissing && t.hasPosition() && !t.neverUsed && p.wasRelayed(t)
}

// mark leaves the trace that survives a dump of the outbox alone.
func (p *planner) mark(step *Step, t *table) {
	if t.HasMark(p.Script.Name) || !t.Owned && !p.offline {
		return
	}
	comment := dbstate.Mark(p.Script.Name)
	if p.offline {
		comment += "\n" + dbstate.AnyNameMark
	}
	if t.Access.Comment != "" {
		comment = t.Access.Comment + "\n" + comment
	}
	const without = "a restore of the outbox alone will look like a first start"
	step.addChange(Change{Kind: Track, Text: "record the relay's name in the comment of " + t.String(), without: without},
		"COMMENT ON TABLE "+t.SQL()+" IS "+pgsession.Literal(comment))
}
