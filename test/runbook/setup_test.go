package runbook_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const recoverySetup = "Set it up"

// The runbook's answer to a lost slot is docs/recovery.md, whose steps are applied to a live table here.
func TestRecoverySetupGuide(t *testing.T) {
	t.Parallel()
	o := newManualOperator(t, findSection(t, recoverySetup), deployment.Config{})
	o.next()
	o.relay.Stop(t)
	o.next()
	o.Await(`SELECT NOT fresh FROM outbox_relay WHERE name = 'outbox_relay'`)
	o.requireOutput("delivery survives a failover")
	o.Outage(o.DropSlot)
	o.relay.Await(t, 0, "slot recovery complete")
	o.RequireDelivered()
}
