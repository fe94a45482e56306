package provision

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
)

// privilege is one privilege of one role on one object.
type privilege struct {
	role   string
	object string // as GRANT ... ON takes it
	name   string // such as SELECT
}

// need is what one role must be allowed on an object.
type need struct {
	role       string
	privileges string // separated by ", "
	without    string // as in Change
}

func required(role, privileges string) need { return need{role: role, privileges: privileges} }

func databaseObject(name string) string { return "DATABASE " + pgsession.Quote(name) }
func schemaObject(name string) string   { return "SCHEMA " + pgsession.Quote(name) }
func sequenceObject(name string) string { return "SEQUENCE " + name }

// lacking merges the needs of each role, and drops the privileges that it has on the object.
func (p *planner) lacking(object string, needs ...need) (missing []need) {
	for _, n := range needs {
		for name := range strings.SplitSeq(n.privileges, ", ") {
			key := privilege{n.role, object, name}
			if n.role == "" || p.held[key] || p.granted[key] {
				continue
			}
			p.granted[key] = true
			if i := slices.IndexFunc(missing, func(m need) bool { return m.role == n.role }); i >= 0 {
				missing[i].privileges += ", " + name
				if n.without == "" {
					missing[i].without = ""
				}
			} else {
				missing = append(missing, need{n.role, name, n.without})
			}
		}
	}
	return missing
}

func (p *planner) grant(step *Step, object string, needs ...need) {
	for _, n := range p.lacking(object, needs...) {
		step.addChange(n.change(describeObject(object)), repair.GrantTable(n.privileges, object, n.role))
	}
}

func (n need) change(object string) Change {
	return Change{Kind: Grant, Text: fmt.Sprintf("grant %s on %s to %s", n.privileges, object, n.role), without: n.without}
}

func describeObject(object string) string {
	return strings.NewReplacer(`"`, "", "DATABASE ", "database ", "SCHEMA ", "schema ", "SEQUENCE ", "sequence ").Replace(object)
}

// grantTable includes the use of the table's schema.
func (p *planner) grantTable(step *Step, name dbstate.Name, needs ...need) {
	var usage []need
	for _, n := range needs {
		usage = append(usage, need{n.role, "USAGE", n.without})
	}
	p.grant(step, schemaObject(name.Schema), usage...)
	p.grant(step, name.SQL(), needs...)
}

// grantOutbox grants the privileges on an outbox and, if it has or gets a position, on its sequence.
func (p *planner) grantOutbox(step *Step, t *table, positioned bool) {
	onTable, onPosition := []need{required(p.Relay.Name, "SELECT")}, []need{required(p.Relay.Name, "SELECT")}
	for _, pruner := range p.prunersOf(t) {
		onTable = append(onTable, p.forPruner(pruner, install.TablePrivileges))
		onPosition = append(onPosition, p.forPruner(pruner, install.SequencePrivileges))
	}
	for _, application := range p.Applications {
		if t.isNew() { // an ORM reads the generated columns back with RETURNING
			onTable = append(onTable, required(application, "SELECT"))
		}
		onTable = append(onTable, required(application, "INSERT"))
	}
	p.grantTable(step, t.Name, onTable...)
	for _, application := range p.Applications {
		p.admit(step, t, application, insertCommand, "row-level security rejects the inserts of role "+application)
		if t.justCreated {
			p.admitReturning(step, t, application)
		}
		for _, sequence := range t.sequences {
			p.grant(step, sequenceObject(sequence.Name), need{application, "USAGE", "role " + application + " cannot insert rows that draw from a sequence"})
		}
	}
	switch {
	case t.Position.Sequence != "":
		p.grant(step, sequenceObject(t.Position.Sequence), onPosition...)
	case positioned: // PostgreSQL has yet to name the sequence
		object := "the position sequence of " + t.String()
		for _, n := range p.lacking(object, onPosition...) {
			step.addChange(n.change(object), ddl.GrantSequence(n.privileges, t.Name, p.Script.Position, n.role))
		}
	}
}

// suggestSelectGrants leaves it to the operator to let an application read an existing outbox, which may hold the events of others.
func (p *planner) suggestSelectGrants() {
	for _, application := range p.Applications {
		var tables []string
		for _, t := range p.outboxes {
			if key := (privilege{application, t.SQL(), "SELECT"}); !p.held[key] && !p.granted[key] {
				tables = append(tables, t.SQL())
			}
		}
		if tables != nil {
			p.note("role %s cannot use INSERT ... RETURNING, as most ORMs do. If it needs that, and may read all events, run:\n\t%s;",
				application, repair.GrantTable("SELECT", strings.Join(tables, ", "), application))
		}
	}
}

// planConnect waits until a role exists, because most databases let every new role connect.
func (p *planner) planConnect() {
	step := &Step{}
	for _, name := range p.roleNames() {
		connect := required(name, "CONNECT")
		if name != p.Relay.Name && !slices.Contains(p.Applications, name) {
			connect = p.forPruner(name, "CONNECT")
		}
		if p.roles[name].login {
			p.grant(step, databaseObject(p.database), connect)
		}
	}
	p.plan.add(step)
}
