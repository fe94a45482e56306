package recovery_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// A relay that gave up a connection during the stall would not get it back.
func TestStallOfAFullServerCostsNoConnection(t *testing.T) {
	inBothModes(t, func(t *testing.T, d *deployment.Deployment, mode string) {
		relay, path := relayBehindProxy(t, d)
		awaitMode(t, relay, mode)
		d.StartWriting()
		d.AwaitDelivery()
		awaitStatus := func(what, text string) {
			t.Helper()
			wait.Until(t, deployment.Timeout, what, func(context.Context) error {
				if status := relay.Get(t, "/status"); !strings.Contains(status, text) {
					return errors.New(status)
				}
				return nil
			})
		}

		d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 0`)
		path.SetSQL(faultproxy.Faults{Stall: true})
		if mode == "replication" {
			awaitStatus("monitoring times out", "monitor slot")
			d.AwaitDelivery()
			relay.AwaitReady(t)
		} else {
			awaitUnavailable(t, relay, "/readyz", "PostgreSQL has sent nothing for")
		}
		path.Heal()
		if mode == "replication" {
			awaitStatus("monitoring resumes", `"retained_bytes"`)
		}
		d.AwaitWrites()
		d.AwaitDelivery()
		if err := d.Judge().ExactlyOnce(); err != nil {
			t.Error(err)
		}
	})
}
