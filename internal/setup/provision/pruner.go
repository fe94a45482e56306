package provision

import (
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
)

// UnusedPruner begins the warnings that would be errors if a pruner had run. The relay works without a
// pruner, so a deployment that has none must not fail for its sake.
const UnusedPruner = "outbox-pruner has not run on this outbox yet, and would not work"

func (p *planner) failsForPruner() bool {
	return Decide(BrokenPruner, Circumstances{PrunerInUse: p.prunerHasRun}) == Fail
}

// withoutPruner is Change.without for a change that only the pruner depends on.
func (p *planner) withoutPruner() string {
	if p.failsForPruner() {
		return ""
	}
	return UnusedPruner
}

func (p *planner) forPruner(role, privileges string) need {
	return need{role, privileges, p.withoutPruner()}
}

func (p *planner) addPrunerProblem(err error) {
	if p.failsForPruner() {
		p.addProblem(fmt.Errorf("the pruner: %w", err))
	} else {
		p.warn("%s: %v", UnusedPruner, err)
	}
}

// choosePruners finds the roles that already prune the outbox with a configuration of their own. They keep working. If the
// options name no role for the pruner, one of them takes the relay's place, so that the relay's role gains nothing for it.
func (p *planner) choosePruners() {
	p.pruner = p.Pruner
	if p.NothingToPrune && !p.prunerHasRun {
		p.pruner = Role{}
	}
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
		step.addChange(Change{Kind: PrunerState, Text: "create the pruner's table " + name.String(), without: UnusedPruner}, install.CreateStateSQL(name))
		p.createdTables = append(p.createdTables, name)
	} else {
		p.admit(step, t, p.pruner.Name, allCommands, p.withoutPruner())
	}
	p.grantTable(step, name, p.forPruner(p.pruner.Name, install.StatePrivileges),
		need{p.Relay.Name, "SELECT", "the relay cannot report the pruner's last pass to the alert OutboxPrunerOverdue"})
	for _, inbox := range p.Inboxes {
		if p.tables[inbox] != nil {
			p.grantTable(step, inbox, p.forPruner(p.pruner.Name, install.TablePrivileges))
			continue
		}
		p.plan.MissingInboxes = append(p.plan.MissingInboxes, inbox)
		p.warn("inbox.table: %s does not exist, and outbox-pruner needs it; when the application has created it, "+
			"%s again to grant the pruner's privileges", inbox, repair.RunSetup())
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
		if p.isApplication(p.pruner.Name) {
			p.warn("%v", repair.ForEveryUser(fmt.Errorf("the application's role %s is to get %s, which %s", p.pruner.Name, grant.Name, grant.Purpose)))
		}
		const without = "the pruner may keep more rows"
		step := &Step{ifDenied: fmt.Errorf("%s without a privilege that %s; a superuser can run: %s", without, grant.Purpose, grant.SQL)}
		text := fmt.Sprintf("grant %s to %s, for the pruner; it %s", grant.Name, p.pruner.Name, grant.Purpose)
		step.addChange(Change{Kind: Grant, Text: text, without: without}, grant.SQL)
		p.plan.add(step)
	}
}

// noteUnprovableDelivery applies to an outbox without positions, where the pruner depends on the publication.
func (p *planner) noteUnprovableDelivery() {
	const firstWithExcept = 19
	if p.publication == nil || !p.publication.AllTables || p.server.Major() < firstWithExcept {
		return
	}
	advice := repair.RunSetup() + " again"
	if slices.ContainsFunc(p.wanted, func(t *table) bool { return !t.Position.Meets(dbstate.ForSetup) }) {
		_, advice = p.whyNoRecovery()
	}
	if p.NoRecovery {
		advice = fmt.Sprintf("remove whichever of %s, %s and %s you have set, move any logical messages to a relay with another slot, and then %s",
			repair.Setting("slot.recover", "false"), repair.Setting("snapshot.mode", "when_needed"), repair.Option("slot.drop.on.stop"), advice)
	}
	p.note("outbox-pruner keeps all rows while slot recovery is off, because publication %s is FOR ALL TABLES, "+
		"which does not prove delivery on PostgreSQL %d. Slot recovery works only %s. To turn it on, %s",
		p.Script.Publication, p.server.Major(), repair.IfRowsAreKept, advice)
}
