package provision

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// checkNamesAreFree rejects a slot, progress rows or a publication that belong to another relay.
func (p *planner) checkNamesAreFree() error {
	if p.offline {
		return nil
	}
	return cmp.Or(p.checkRelayName(), p.checkPublicationName(), p.checkSharedPublication(), p.checkSlotHasPublication())
}

// checkRelayName rejects the name of a relay that reads only other tables.
func (p *planner) checkRelayName() error {
	if p.streams() && p.slot.Conflict != nil {
		return p.slot.Conflict
	}
	if slices.ContainsFunc(p.outboxes, p.isOurs) {
		return nil
	}
	name := p.Script.Name
	advice := fmt.Sprintf("for a second relay, set %s and %s to names of its own", repair.Option("slot.name"), repair.Option("publication.name"))
	for _, t := range p.unselected {
		hasRow := p.hasRow(t.OID)
		switch {
		case hasRow && (t.Partition || p.wasSelected(&t.Table)):
			return nil
		case hasRow:
			return fmt.Errorf("slot.name %q belongs to the relay of %s; %s. If this is that relay, add the table to %s "+
				"(see docs/polling.md#changing-or-replacing-the-table)", name, t.Name, advice, repair.Option("table.include.list"))
		case p.slotRow != nil && t.publishedAny && t.HasMark(name):
			return fmt.Errorf("slot.name %q belongs to the relay of %s; %s. If this is that relay, add the table to %s, "+
				"or remove it from the publication", name, t.Name, advice, repair.Option("table.include.list"))
		}
	}
	return nil
}

// isOurs reports whether an earlier setup gave the table to a relay of this name.
func (p *planner) isOurs(t *table) bool {
	hasRow := p.hasRow(t.OID)
	return hasRow || p.slotRow != nil && t.HasMark(p.Script.Name)
}

// wasSelected recognizes an outbox that was renamed to make room for its successor: its sequence keeps the old name.
func (p *planner) wasSelected(t *dbstate.Table) bool {
	sequence, err := dbstate.ParseName(t.Position.Sequence)
	former, _, found := strings.Cut(sequence.Table, "_"+p.Script.Position+"_seq")
	return err == nil && found && p.Filter.Match(t.Schema, former)
}

// checkPublicationName keeps a new relay from adding its tables to a publication that others read. They would stop at
// the first row of a table that they do not know. A publication that needs no change, such as Debezium's, can be shared.
func (p *planner) checkPublicationName() error {
	established := p.hasProgress() || p.slot.State != dbstate.SlotMissing
	if !p.streams() || p.publication == nil || established || !slices.ContainsFunc(p.wanted, p.needsPublishing) {
		return nil
	}
	conflict := func(reader string) error {
		return fmt.Errorf("publication %q belongs to %s, which would also receive this relay's events; set %s to a name of its own",
			p.Script.Publication, reader, repair.Option("publication.name"))
	}
	if slot, recorded := p.publication.Slot(); recorded && slices.Contains(p.otherSlots, slot) {
		return conflict("the relay with slot " + slot)
	}
	for _, t := range p.unselected {
		switch relay := p.otherRelayOf(&t.Table); {
		case !t.published:
		case relay != "":
			return conflict(fmt.Sprintf("relay %s of %s", relay, t.Name))
		case len(p.otherSlots) > 0:
			return conflict(fmt.Sprintf("a reader of %s, such as slot %s", t.Name, p.otherSlots[0]))
		}
	}
	return nil
}

// checkSharedPublication rejects a new relay whose first start another reader's publication makes unprovable. Its setup would fail
// anyway, but would leave progress rows that deny the first start even after the name is corrected.
func (p *planner) checkSharedPublication() error {
	if !p.streams() || p.publication == nil || p.CreatesSlot || !p.isUnknown() || p.first || p.publication.Comment == dbstate.CommentNoSlot {
		return nil
	}
	problem := fmt.Sprintf("publication %q already exists without replication slot %q", p.Script.Publication, p.Script.Name)
	switch {
	case p.peers.HasOthers():
		return p.peers.Explain(problem, progress.OwnPublicationAdvice())
	case len(p.otherSlots) > 0:
		// The slot may be that of an unrelated program, so its name is not offered for copying.
		return fmt.Errorf("%s, and may belong to the reader of slot %s. To take over from that reader, set %s to its slot. For a second relay, %s "+
			"(see docs/design/setup.md#a-publication-without-its-slot)",
			problem, strings.Join(p.otherSlots, " or "), repair.Option("slot.name"), progress.OwnPublicationAdvice())
	}
	return nil
}

// isUnknown reports that the database has no trace of a relay with this name. The publication must exist.
func (p *planner) isUnknown() bool {
	slot, _ := p.publication.Slot()
	return p.rows != nil && !p.hasProgress() && p.slot.State == dbstate.SlotMissing && slot != p.Script.Name &&
		!slices.ContainsFunc(p.outboxes, func(t *table) bool { return t.HasMark(p.Script.Name) })
}

// warnAboutRename applies from the setup until the first start, after which the waiting events have been skipped.
func (p *planner) warnAboutRename() {
	if p.peers.IsSetUp() && p.peers.MayBeRenamed() && p.slot.State == dbstate.SlotMissing {
		p.warn("%v", p.peers.Explain("relay "+p.Script.Name+" will start as a new relay", "ignore this warning"))
	}
}

// otherRelayOf returns the name of another relay that was set up for a table, or "".
func (p *planner) otherRelayOf(t *dbstate.Table) string {
	for _, name := range t.MarkedBy() {
		if name != p.Script.Name {
			return name
		}
	}
	return p.trackedByOthers[t.OID]
}

// lookAlikes returns the unselected tables that the application may be writing its events to.
func (p *planner) lookAlikes() (names []dbstate.Name) {
	for _, t := range p.unselected {
		relayed := p.hasRow(t.OID)
		if t.lookAlike && !relayed && !p.Filter.Excludes(t.Schema, t.Table.Table) && (p.Script.Implicit || p.otherRelayOf(&t.Table) == "") {
			names = append(names, t.Name)
		}
	}
	return names
}

// warnAboutNewTables tells how the tables that the plan creates affect others.
func (p *planner) warnAboutNewTables() {
	if p.offline {
		return
	}
	if at := slices.IndexFunc(p.wanted, (*table).isNew); at >= 0 {
		if similar := p.lookAlikes(); similar != nil {
			p.warn("%s is created empty, although the database has %s; if the application writes its events there, correct %s",
				p.wanted[at].Name, joinNames(similar), repair.Option("table.include.list"))
		}
	}
	p.warnAboutWriters()
	p.warnAboutOwner()
}

// warnAboutReaders names the new tables and columns that enter a publication which something else may read.
func (p *planner) warnAboutReaders() {
	for _, pub := range p.sharedPublications {
		if tables := p.createdWhere(pub.GetsNewTable); tables != nil {
			p.warn("%s", repair.SharedNewTables(pub.Name, "the new "+joinNames(tables)))
		}
		var widened []dbstate.Name
		for _, t := range p.widenedTables {
			if pub.GetsNewColumn(&t.Table) {
				widened = append(widened, t.Name)
			}
		}
		if widened != nil {
			p.warn("%s", repair.SharedColumn(pub.Name, "what the setup adds to the columns of "+joinNames(widened)))
		}
	}
	if p.publishedTables != nil && len(p.otherSlots) > 0 {
		p.warn("%v", repair.ForEveryReader(fmt.Errorf("publication %s is to include %s, and the reader of slot %s may use it too; "+
			"a subscriber stops at a table that it does not have",
			p.Script.Publication, joinNames(p.publishedTables), strings.Join(p.otherSlots, " or "))))
	}
}

// createdWhere returns the new tables whose schema matches.
func (p *planner) createdWhere(match func(schema string) bool) (names []dbstate.Name) {
	for _, name := range p.createdTables {
		if match(name.Schema) {
			names = append(names, name)
		}
	}
	return names
}

func (p *planner) warnAboutWriters() {
	var writers []string
	tables := p.createdWhere(func(schema string) bool {
		others := slices.DeleteFunc(slices.Concat(p.defaultWriters[""], p.defaultWriters[schema]), func(name string) bool {
			return slices.Contains(p.roleNames(), name)
		})
		writers = append(writers, others...)
		return len(others) > 0
	})
	if tables != nil {
		p.warn("default privileges also let %s write %s; revoke that from any role that must not add events or change the relay's progress",
			strings.Join(distinct(writers), ", "), joinNames(tables))
	}
}
