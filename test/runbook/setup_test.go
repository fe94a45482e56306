package runbook_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// The runbook's answer to a lost slot is docs/recovery.md, whose steps are applied to a live table here.
func TestRecoverySetupGuide(t *testing.T) {
	t.Parallel()
	guide := new(section)
	for _, s := range readPage(t, "../../docs/recovery.md") {
		guide.blocks = append(guide.blocks, s.blocks...)
	}
	o := newManualOperator(t, guide, deployment.Config{})
	o.next()
	o.relay.Stop(t)
	o.next()
	o.Await(`SELECT NOT fresh FROM outbox_relay`)
	o.requireOutput("delivery survives a failover")
	o.Outage(o.DropSlot)
	o.relay.Await(t, 0, "slot recovery complete")
	o.RequireDelivered()
}
