package provision

import (
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// checkPasswords refuses to create a role with a password that everybody knows.
func (p *planner) checkPasswords() error {
	for _, wanted := range []Role{p.Relay, p.Pruner} {
		if _, exists := p.roles[wanted.Name]; !exists && !p.offline && !wanted.IAM && wanted.Password == placeholderPassword {
			return fmt.Errorf("role %s would get the password %s, which is the manual's placeholder; replace it with a password of your own",
				wanted.Name, placeholderPassword)
		}
	}
	return nil
}

// planRoles creates the missing logins. An existing role keeps its password.
func (p *planner) planRoles() {
	if p.offline {
		return
	}
	step := &Step{}
	p.createRole(step, p.Relay, p.addProblem)
	if p.Pruner.Name != p.Relay.Name {
		p.createRole(step, p.Pruner, p.addPrunerProblem)
	}
	p.plan.add(step)
	if p.streams() && p.Relay.Name != "" && !p.roles[p.Relay.Name].replication {
		p.allowReplication(p.Relay.Name)
	}
}

func (p *planner) createRole(step *Step, wanted Role, report func(error)) {
	name := pgsession.Quote(wanted.Name)
	existing, exists := p.roles[wanted.Name]
	switch {
	case wanted.Name == "":
	case exists && !existing.login:
		report(repair.SQL(repair.ForEveryUser(fmt.Errorf("role %s is not allowed to log in", wanted.Name)), "ALTER ROLE "+name+" LOGIN"))
	case exists && wanted.IAM && p.hasIAM && !existing.iam:
		// Behind a proxy that checks the token itself, the role must keep its password.
		p.warn("%v", repair.SQL(repair.ForEveryUser(fmt.Errorf("role %s is not a member of rds_iam, so the RDS endpoint itself rejects its IAM tokens; "+
			"its password stops working once it is a member", wanted.Name)), "GRANT rds_iam TO "+name))
	case exists:
	case wanted.IAM:
		step.add(CreateRole, "create role "+wanted.Name+" with LOGIN, as a member of rds_iam", "CREATE ROLE "+name+" LOGIN", "GRANT rds_iam TO "+name)
	case wanted.Password == "":
		step.add(CreateRole, "create role "+wanted.Name+" with LOGIN, but without a password", "CREATE ROLE "+name+" LOGIN")
	default:
		step.add(CreateRole, "create role "+wanted.Name+" with LOGIN and the configured password", "CREATE ROLE "+name+" LOGIN")
		step.passwords = append(step.passwords, wanted)
	}
}

func (p *planner) allowReplication(roleName string) {
	change, sql := "give role "+roleName+" the attribute REPLICATION", "ALTER ROLE "+pgsession.Quote(roleName)+" REPLICATION"
	if p.replicationGroup != "" {
		change, sql = "grant "+p.replicationGroup+" to "+roleName, "GRANT "+p.replicationGroup+" TO "+pgsession.Quote(roleName)
	}
	step := &Step{ifDenied: &repair.Problem{
		Err: errclass.Configuration.Problem(repair.ReasonPrivilege, "role %s needs REPLICATION. Only a superuser can grant it or, "+
			"since PostgreSQL 16, an administrator who has it and ADMIN OPTION on the role; "+
			"Aiven has the switch pg_allow_replication for it. Alternatively, %s, use %s", roleName, repair.IfRowsAreKept, repair.Setting("mode", "polling")),
		SQL: []string{sql},
	}}
	step.add(CreateRole, change, sql)
	if p.isApplication(roleName) {
		p.warn("%v", repair.ForEveryUser(fmt.Errorf("the application's role %s is to get the privilege to replicate, "+
			"with which it can read the changes of every table, whatever its grants and policies", roleName)))
	}
	p.plan.add(step)
}

// isApplication reports whether a role is named as the application's, or owns one of the outboxes.
func (p *planner) isApplication(role string) bool {
	return slices.Contains(p.Applications, role) || slices.ContainsFunc(p.outboxes, func(t *table) bool { return t.Access.Owner == role })
}
