package provision

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Some platforms enable row-level security on every new table. The facts show that only after the
// table and the role exist, so the plan that follows their creation deals with it.

// command is a value of pg_policy.polcmd.
type command string

const (
	allCommands   command = "*"
	selectCommand command = "r"
	insertCommand command = "a"
	deleteCommand command = "d"
)

// denies reports whether row-level security leaves a role no row at all for a command.
func (p *planner) denies(t *table, role string, cmd command) bool {
	policies, applies := p.restricted[roleOnTable{role, t.OID}]
	return applies && !strings.ContainsAny(policies, string(allCommands+cmd))
}

// admit adds a policy for a role that has none for the command. It never widens an existing one.
func (p *planner) admit(step *Step, t *table, role string, cmd command, without string) {
	if !p.denies(t, role, cmd) {
		return
	}
	policy, clause := role, "TO %s USING (true)"
	if cmd == insertCommand {
		policy, clause = "insert_"+role, "FOR INSERT TO %s WITH CHECK (true)"
	}
	step.addChange(Change{Kind: Grant, Text: fmt.Sprintf("create a row-level security policy on %s that admits %s", t, role), without: without},
		"CREATE POLICY "+pgsession.Quote(policy)+" ON "+t.SQL()+" "+fmt.Sprintf(clause, pgsession.Quote(role)))
}

// admitReturning lets an application read back the rows that it inserts, which needs a policy for SELECT.
func (p *planner) admitReturning(step *Step, t *table, role string) {
	if !p.denies(t, role, selectCommand) {
		return
	}
	change := Change{
		Kind:    Grant,
		Text:    fmt.Sprintf("create a row-level security policy that lets %s read %s", role, t),
		without: "row-level security rejects INSERT ... RETURNING for role " + role,
	}
	step.addChange(change, "CREATE POLICY "+pgsession.Quote("select_"+role)+" ON "+t.SQL()+" FOR SELECT TO "+pgsession.Quote(role)+" USING (true)")
}

// requireBypass reports the roles that must see every event. BYPASSRLS applies to all tables, so the operator grants it.
func (p *planner) requireBypass(t *table, tracked bool) {
	hides := func(role string) error {
		return repair.BypassRLS(fmt.Errorf("row-level security on %s could hide events from role %s", t, role), role)
	}
	isRestricted := func(role string) bool {
		_, applies := p.restricted[roleOnTable{role, t.OID}]
		return applies
	}
	relay, pruner := p.Relay.Name, p.pruner.Name
	if tracked && isRestricted(relay) && !p.relayIsBlind {
		p.relayIsBlind = true
		p.addProblem(hides(relay))
	}
	blind := (tracked && isRestricted(pruner)) || p.denies(t, pruner, selectCommand) || p.denies(t, pruner, deleteCommand)
	if blind && !p.prunerIsBlind && (pruner != relay || !p.relayIsBlind) {
		p.prunerIsBlind = true
		p.addPrunerProblem(hides(pruner))
	}
}
