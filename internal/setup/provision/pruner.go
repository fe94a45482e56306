package provision

import (
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
)

// choosePruners finds the roles that already prune the outbox with a configuration of their own. They keep working. If the
// options name no role for the pruner, one of them takes the relay's place, so that the relay's role gains nothing for it.
func (p *planner) choosePruners() {
	p.pruner = p.Pruner
	state, store := p.PrunerState.SQL(), p.Script.Progress.SQL()
	for _, name := range p.stateWriters {
		deletes := slices.ContainsFunc(p.outboxes, func(t *table) bool { return p.held[privilege{name, t.SQL(), "DELETE"}] })
		if relays := p.held[privilege{name, store, "UPDATE"}]; deletes && !relays && name != p.Relay.Name && name != p.Pruner.Name {
			p.otherPruners = append(p.otherPruners, name)
		}
	}
	if p.otherPruners != nil && p.Pruner.Name == p.Relay.Name && !p.held[privilege{p.Relay.Name, state, "INSERT"}] {
		p.pruner, p.plan.PrunerIsForeign = Role{}, true
	}
}

// prunersOf returns the roles that prune a table. A table that is new to the relay is new to the other pruners too.
func (p *planner) prunersOf(t *table) []string {
	roles := []string{p.pruner.Name}
	hasRow := p.hasRow(t.OID)
	joins := p.plan.PrunerIsForeign && (t.isNew() || !hasRow && p.joins(t))
	for _, name := range p.otherPruners {
		if joins || p.held[privilege{name, t.SQL(), "DELETE"}] {
			roles = append(roles, name)
		}
	}
	return distinct(roles)
}

func (p *planner) planPruner() {
	step, name := &Step{}, p.PrunerState
	p.createSchema(step, PrunerState, name.Schema)
	if t := p.tables[name]; t == nil {
		step.add(PrunerState, "create the pruner's table "+name.String(), install.CreateStateSQL(name))
		p.createdTables = append(p.createdTables, name)
	} else {
		p.admit(step, t, p.pruner.Name, allCommands)
	}
	// The relay exports the time of the pruner's last pass.
	p.grantTable(step, name, need{p.pruner.Name, install.StatePrivileges}, need{p.Relay.Name, "SELECT"})
	for _, inbox := range p.Inboxes {
		if p.tables[inbox] != nil {
			p.grantTable(step, inbox, need{p.pruner.Name, install.TablePrivileges})
		}
	}
	p.plan.add(step)
	if p.plan.PrunerIsForeign && len(step.sql) > 0 {
		p.note("role %s already prunes the outbox, so the relay's role gets no privileges for that; to prune with this configuration, "+
			"set pruner.database.user", p.otherPruners[0])
	}
}

// planOptionalGrants helps the pruner to prove delivery where a table has no position.
func (p *planner) planOptionalGrants() {
	if p.pruner.Name == "" {
		return
	}
	for i, grant := range install.OptionalGrants(p.pruner.Name) {
		if i < len(p.optionalHeld) && p.optionalHeld[i] {
			continue
		}
		step := &Step{optional: true}
		step.ifDenied = fmt.Errorf("the pruner may keep more rows without a privilege that %s; a superuser can run: %s", grant.Purpose, grant.SQL)
		step.add(Grant, "give role "+p.pruner.Name+" the privilege that "+grant.Purpose, grant.SQL)
		p.plan.add(step)
	}
}
