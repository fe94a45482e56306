package provision

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// needsPublishing reports whether the existing publication lacks a table or one of its children.
func (p *planner) needsPublishing(t *table) bool {
	return len(t.unpublished) > 0 && !(t.isNew() && p.publication.Entry(t.Relation).Coverage == dbstate.Published)
}

// publish adds a table to an existing publication. It changes none of the
// publication's settings, which other subscribers may depend on.
func (p *planner) publish(step *Step, t *table) bool {
	if !p.streams() || p.publication == nil || !p.needsPublishing(t) || !p.mayPublish(t) {
		return false
	}
	name := p.Script.Publication
	switch {
	case p.publication.NeedsIdentity && !t.HasIdentity:
		p.needsOperator(repair.ForEveryReader(fmt.Errorf("%s has no replica identity, so its updates and deletes would fail in publication %s; "+
			"give it a primary key, or publish only inserts, and %s again", t, name, repair.RunSetup())), repair.PublishOnlyInserts(name))
	case t.partitioned() && !p.publication.ViaRoot:
		p.needsOperator(repair.ForEveryReader(fmt.Errorf("publication %s would send the rows of %s under the names of its partitions; change that, and %s again",
			name, t, repair.RunSetup())),
			repair.PublishViaRoot(name))
	default:
		var entries []string
		for _, member := range t.unpublished {
			entries = append(entries, "ONLY "+member.SQL()) // adding a parent fails if one of its children is published
		}
		step.add(Publish, "add "+joinNames(t.unpublished)+" to publication "+name,
			"ALTER PUBLICATION "+replication.Quote(name)+" ADD TABLE "+strings.Join(entries, ", "))
		p.publishedTables = append(p.publishedTables, t.unpublished...)
		return true
	}
	return false
}

func (p *planner) mayPublish(t *table) bool {
	if t.Unlogged {
		p.needsOperator(fmt.Errorf("%s is unlogged, so it cannot be published; change that, and %s again", t, repair.RunSetup()), repair.SetLogged(t.SQL()))
	}
	return !t.Unlogged
}

// checkSlotHasPublication rejects a slot that is older than the publication would be. PostgreSQL decodes each change with the
// catalog of its time, so the slot would fail at the first change to any table since the publication was missing.
func (p *planner) checkSlotHasPublication() error {
	if !p.streams() || p.publication != nil || p.slot.State != dbstate.SlotUsable {
		return nil
	}
	for _, row := range p.rows {
		if row.AwaitsFirstStart || row.Started && !p.NoRecovery { // the relay reads the table instead
			return nil
		}
	}
	return fmt.Errorf("replication slot %q exists without publication %q, and cannot be read through a new one. "+
		"To take the slot over, set %s to the one that it was read through. If that was dropped, or the slot is another program's, "+
		"see docs/design/setup.md#a-slot-without-its-publication", p.Script.Name, p.Script.Publication, repair.Option("publication.name"))
}

// planPublication comes after the progress rows: a setup that had created
// only the publication would look like a relay that has lost its slot.
func (p *planner) planPublication() {
	name := p.Script.Publication
	switch {
	case !p.streams():
		return
	case p.publication != nil:
		if !p.publication.Inserts {
			p.addProblem(start.NoInserts(name))
		}
		return
	case slices.ContainsFunc(p.wanted, p.staysUnpublished):
		return
	case p.slot.State == dbstate.SlotUsable:
		p.warn("slot %q exists without publication %s, so it does not hold the events written meanwhile; "+
			"slot recovery sends them unless their rows were deleted", p.Script.Name, name)
	}
	wanted := ddl.Publication{Updates: p.PublishUpdates}
	for _, t := range p.wanted {
		if p.mayPublish(t) {
			wanted.Tables, wanted.Keyless = append(wanted.Tables, t.Name), wanted.Keyless || !t.HasIdentity
		}
	}
	if p.first && !p.hasProgress() && !p.addsProgress {
		return
	}
	sql := p.Script.CreatePublication(wanted)
	if p.offline {
		sql = p.Script.CreateOrExtendPublication(wanted)
	}
	if hazard := repair.NewPublicationHazard(name); hazard != "" {
		p.warn("%s", hazard)
		p.plan.publicationHazard = hazard
	}
	step := &Step{}
	step.add(Publish, "create publication "+name, sql)
	p.plan.add(step)
}
