package runbook_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const prunerPass = `outbox-pruner -config outbox.conf -once`

func testRestorePrunerPrivileges(t *testing.T, s *section) {
	o := newOperator(t, s, deployment.Config{})
	o.Exec(`REVOKE DELETE ON outbox FROM outbox_relay; REVOKE ALL ON outbox_pruner FROM outbox_relay`)
	if output, code := o.Shell(prunerPass); code == 0 {
		t.Fatalf("the pruner works without privileges:\n%s", output)
	}
	o.next()
	o.MustShell(prunerPass)
	o.RequireDelivered()
}

func testReleaseUnprovenRows(t *testing.T, s *section) {
	o := newManualOperator(t, s, deployment.Config{})
	oldest := o.Committed()[0].ID
	o.relay.Stop(t)
	o.StopWriting()          // a delayed writer would run the setup into its lock timeout
	o.SetUp("-slot.recover") // the existing rows have no position
	o.StartWriting()
	o.relay = o.Relay().Streaming(t)
	o.awaitCheckpoint()
	if output := o.MustShell(prunerPass); !strings.Contains(output, "without proof of delivery") {
		t.Fatalf("the pruner reports no unproven rows:\n%s", output)
	}
	o.requireOutput("OK: all")
	if deployment.Query[bool](o.Deployment, `SELECT EXISTS (SELECT FROM outbox WHERE id = $1::text::uuid)`, oldest) {
		t.Error("the unproven rows were kept")
	}
	o.RequireDelivered()
}
