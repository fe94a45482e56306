package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const exitUndecidable = 5

// Rows that a recovery will still send are not missing. -verify needs neither REPLICATION nor write access.
func TestVerifyWhileRecoveryIsPending(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.relay.Stop(t)
	r.AwaitWrites()
	r.DropSlot()
	r.Exec(`ALTER ROLE outbox_relay NOREPLICATION; REVOKE UPDATE ON outbox_relay FROM outbox_relay`)
	r.Relay("-verify", "true").MustEnd(t, exitUndecidable, "not confirmed yet")

	r.Exec(`GRANT UPDATE ON outbox_relay TO outbox_relay`)
	r.restart() // it polls, but cannot create the slot
	r.Await(`SELECT mode = 'polling' AND lease_until > now() FROM outbox_relay`)
	r.Relay("-verify", "true").MustEnd(t, 0, "OK: all")

	r.Exec(`ALTER ROLE outbox_relay REPLICATION`)
	r.awaitCheckpoint()
	r.RequireDelivered()
}
