package provision

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/replication"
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
}

func databaseObject(name string) string { return "DATABASE " + replication.Quote(name) }
func schemaObject(name string) string   { return "SCHEMA " + replication.Quote(name) }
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
			} else {
				missing = append(missing, need{n.role, name})
			}
		}
	}
	return missing
}

func (p *planner) grant(step *Step, object string, needs ...need) {
	for _, n := range p.lacking(object, needs...) {
		step.add(Grant, fmt.Sprintf("grant %s on %s to %s", n.privileges, describeObject(object), n.role),
			repair.GrantTable(n.privileges, object, n.role))
	}
}

func describeObject(object string) string {
	return strings.NewReplacer(`"`, "", "DATABASE ", "database ", "SCHEMA ", "schema ", "SEQUENCE ", "sequence ").Replace(object)
}

// grantTable includes the use of the table's schema.
func (p *planner) grantTable(step *Step, name replication.Name, needs ...need) {
	for _, n := range needs {
		p.grant(step, schemaObject(name.Schema), need{n.role, "USAGE"})
	}
	p.grant(step, name.SQL(), needs...)
}

// grantOutbox grants the privileges on an outbox and, if it has or gets a position, on its sequence.
func (p *planner) grantOutbox(step *Step, t *table, positioned bool) {
	onTable, onPosition := []need{{p.Relay.Name, "SELECT"}}, []need{{p.Relay.Name, "SELECT"}}
	for _, pruner := range p.prunersOf(t) {
		onTable, onPosition = append(onTable, need{pruner, install.TablePrivileges}), append(onPosition, need{pruner, install.SequencePrivileges})
	}
	for _, application := range p.Applications {
		onTable = append(onTable, need{application, "INSERT"})
	}
	p.grantTable(step, t.Name, onTable...)
	for _, application := range p.Applications {
		p.admit(step, t, application, insertCommand)
		for _, sequence := range t.sequences {
			p.grant(step, sequenceObject(sequence.Name), need{application, "USAGE"})
		}
	}
	switch {
	case t.Position.Sequence != "":
		p.grant(step, sequenceObject(t.Position.Sequence), onPosition...)
	case positioned: // PostgreSQL has yet to name the sequence
		object := "the position sequence of " + t.String()
		for _, n := range p.lacking(object, onPosition...) {
			step.add(Grant, fmt.Sprintf("grant %s on %s to %s", n.privileges, object, n.role),
				ddl.GrantSequence(n.privileges, t.Name, p.Script.Position, n.role))
		}
	}
}

// planConnect waits until a role exists, because most databases let every new role connect.
func (p *planner) planConnect() {
	step := &Step{}
	for _, name := range p.roleNames() {
		if p.roles[name].login {
			p.grant(step, databaseObject(p.database), need{name, "CONNECT"})
		}
	}
	p.plan.add(step)
}
