package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// The slot still has the rows from before the reset, which the new cursor does not cover. The stream sends them again,
// so it must not leave out the newer rows that were polled.
func TestPositionsThatRestartWhilePollingLeaveKeysOnNewestEvent(t *testing.T) {
	t.Parallel()
	r := stopAtCheckpoint(t, deployment.Config{FakeKafka: true})
	r.relay = r.Relay("-mode=polling").Listening(t)
	r.Await(`SELECT bool_and(mode = 'polling') FROM outbox_relay`)
	r.writePolledRow("key", 1)
	r.Exec(`TRUNCATE outbox RESTART IDENTITY`)
	r.writePolledRow("key", 2)
	r.stopRelay()

	r.restart()
	r.relay.AwaitSlot(t)
	r.writeRow("streamed", 1)
	r.requireNewestLast()
}

func (r *rig) writePolledRow(key string, version int) {
	r.t.Helper()
	r.writeRow(key, version)
	r.Await(`SELECT bool_and(done = (SELECT max(position) FROM outbox)) FROM outbox_relay`)
}
