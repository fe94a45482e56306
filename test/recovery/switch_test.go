package recovery_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// A switch of only the remaining tables would leave the progress rows in different modes, which stops every relay.
func TestSwitchToPollingWaitsForTableThatLeftMeanwhile(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{Schemas: []string{"public", "billing"}, FakeKafka: true}), t: t}
	r.CreateSlot()
	r.ApplyDDL("-mode", "polling")
	commit := r.openWriter()
	r.relay = r.Relay("-mode", "polling").Listening(t)
	r.awaitLog(0, "mode switch is waiting")

	r.Exec(`ALTER TABLE billing.outbox RENAME TO retired`)
	wait.Until(t, deployment.Timeout, "the switch waits for the table", func(context.Context) error {
		_, modeSwitch, _ := strings.Cut(r.relay.Get(t, "/status"), `"blocked"`)
		if reason, _, _ := strings.Cut(modeSwitch, ";"); !strings.Contains(reason, "no longer matches the table options") {
			return errors.New(reason)
		}
		return nil
	})
	commit()
	r.AwaitDelivery()
	r.Await(`SELECT bool_and(mode = 'replication') FROM outbox_relay`)

	r.Exec(`ALTER TABLE billing.retired RENAME TO outbox`)
	r.Await(`SELECT bool_and(mode = 'polling') FROM outbox_relay`)
	r.Exec(r.InsertSQL())
	r.DropSlot()
	r.must(r.Judge().ExactlyOnce())
}
