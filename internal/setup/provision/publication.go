package provision

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/setup/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// publish adds a table to an existing publication. It changes none of the
// publication's settings, which other subscribers may depend on.
func (p *planner) publish(step *Step, t *table) bool {
	if !p.streams() || p.publication == nil || t.published || t.oid == 0 && p.publication.allTables || !p.mayPublish(t) {
		return false
	}
	name := p.Script.Publication
	alter := "ALTER PUBLICATION " + replication.Quote(name)
	switch {
	case p.publication.needsIdentity && !t.replicaIdentity:
		p.needsOperator(fmt.Errorf("%s has no replica identity, so its updates and deletes would fail in publication %s; "+
			"give it a primary key, or publish only inserts, and run -setup again", t, name), alter+" SET (publish = 'insert')")
	case t.partitioned && !p.publication.viaRoot:
		p.needsOperator(fmt.Errorf("publication %s would send the rows of %s under the names of its partitions; change that, and run -setup again", name, t),
			alter+" SET (publish_via_partition_root = true)")
	default:
		step.add(Publish, "add "+t.String()+" to publication "+name, alter+" ADD TABLE "+t.SQL())
		return true
	}
	return false
}

func (p *planner) mayPublish(t *table) bool {
	if t.unlogged {
		p.needsOperator(fmt.Errorf("%s is unlogged, so it cannot be published; change that, and run -setup again", t),
			repair.WithLockTimeout("ALTER TABLE "+t.SQL()+" SET LOGGED"))
	}
	return !t.unlogged
}

// planPublication comes after the progress rows: an interrupted setup that had
// created only the publication would look like a relay that has lost its slot.
func (p *planner) planPublication() {
	name := p.Script.Publication
	switch {
	case !p.streams():
		return
	case p.publication != nil:
		if !p.publication.inserts {
			p.needsOperator(fmt.Errorf("publication %s does not publish inserts", name), "ALTER PUBLICATION "+replication.Quote(name)+" SET (publish = 'insert')")
		}
		return
	case p.slot == slotUsable:
		p.warn("slot %q exists without publication %s, so it does not hold the events written meanwhile; "+
			"slot recovery sends them, and otherwise -verify finds them", p.Script.Name, name)
	}
	var tables []string
	updates := p.PublishUpdates
	for _, t := range p.wanted {
		if p.mayPublish(t) {
			tables, updates = append(tables, t.SQL()), updates && t.replicaIdentity
		}
	}
	sql, operations := "CREATE PUBLICATION "+replication.Quote(name), "insert"
	if len(tables) > 0 {
		sql += " FOR TABLE " + strings.Join(tables, ", ")
	}
	if updates {
		operations += ", update"
	}
	step := &Step{}
	step.add(Publish, "create publication "+name, sql+" WITH (publish = '"+operations+"', publish_via_partition_root = true)")
	p.plan.add(step)
}
