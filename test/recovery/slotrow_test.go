package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// The setup for polling adds the outbox's row beside the slot row, whose limit then falls behind.
func TestRelayWithASlotRowSwitchesToPollingAndBack(t *testing.T) {
	t.Parallel()
	for name, dropsSlot := range map[string]bool{"slot kept": false, "slot dropped": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true})}
			r.relay = r.Relay().Streaming(t)
			r.RequireDelivered()

			r.SetUp("-mode=polling")
			r.relay.Stop(t)
			r.Exec(r.InsertSQL())
			r.relay = r.Relay("-mode=polling").Streaming(t)
			r.Await(`SELECT mode = 'polling' FROM outbox_relay WHERE outbox = 'outbox'::regclass`)
			r.Exec(r.InsertSQL())
			r.AwaitDelivery()
			if dropsSlot {
				r.DropSlot()
			}
			r.Relay("-mode=polling", "-check").MustEnd(t, 0)

			r.relay.Stop(t)
			r.Exec(r.InsertSQL())
			r.Relay("-check").MustEnd(t, 0)
			r.relay = r.Relay().Streaming(t)
			r.relay.AwaitSlot(t)
			r.RequireDelivered()

			r.relay.Stop(t)
			r.relay = r.Relay().Streaming(t)
			r.RequireDelivered()
		})
	}
}
