package provision

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/replication"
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
func (p *planner) admit(step *Step, t *table, role string, cmd command) {
	if !p.denies(t, role, cmd) {
		return
	}
	policy, clause := role, "TO %s USING (true)"
	if cmd == insertCommand {
		policy, clause = "insert_"+role, "FOR INSERT TO %s WITH CHECK (true)"
	}
	step.add(Grant, fmt.Sprintf("create a row-level security policy on %s that admits %s", t, role),
		"CREATE POLICY "+replication.Quote(policy)+" ON "+t.SQL()+" "+fmt.Sprintf(clause, replication.Quote(role)))
}

// requireBypass reports the roles that must see every event. BYPASSRLS applies to all tables, so the operator grants it.
func (p *planner) requireBypass(t *table, tracked bool) {
	for _, role := range distinct([]string{p.Relay.Name, p.pruner.Name}) {
		_, applies := p.restricted[roleOnTable{role, t.OID}]
		blind := role == p.pruner.Name && (p.denies(t, role, selectCommand) || p.denies(t, role, deleteCommand))
		if (applies && tracked || blind) && !slices.Contains(p.bypassing, role) {
			p.bypassing = append(p.bypassing, role)
			p.needsOperator(fmt.Errorf("row-level security on %s could hide events from role %s", t, role), repair.BypassRLS(role))
		}
	}
}
