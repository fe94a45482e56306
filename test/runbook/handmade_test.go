package runbook_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// Only the role is created by a superuser. The setup runs as the table's owner.
func TestRoleAndPublicationByHand(t *testing.T) {
	t.Parallel()
	const owner = `CREATE ROLE shop LOGIN; ALTER TABLE outbox OWNER TO shop; GRANT CREATE ON SCHEMA public TO shop`
	d := deployment.BeforeSetup(t, deployment.Config{FakeKafka: true, Table: timedTable})
	o := &operator{Deployment: d, t: t, pending: pageSection(t, "postgresql.md", "Role and publication").blocks}
	o.Exec(owner)
	o.next()
	o.set("ADMIN_URL", strings.Replace(o.AdminURL(), "postgres@", "shop@", 1))
	o.next()
	o.StartWriting()
	o.RequireDelivered()
}
