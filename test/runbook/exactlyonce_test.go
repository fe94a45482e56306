package runbook_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// After the steps, each relay takes over once from a leader that has crashed with unconfirmed events.
func TestMoveToExactlyOnce(t *testing.T) {
	t.Parallel()
	need.Tool(t, "curl")
	o := newProduction(t)
	o.pending = o.localBlocks(pageSection(t, "exactly-once.md", "Setup"))
	o.pending[1].text = strings.NewReplacer("127.0.0.1:9290", o.relay.Addr, "127.0.0.1:9292", o.standby.Addr).Replace(o.pending[1].text)

	o.next()
	o.standby.Stop(t)
	o.standby = o.startStandby(o.standby.Addr)
	o.relay.Stop(t)
	o.replaceLeader()
	if output := o.next(); strings.Count(output, `"exactly_once": true`) != 2 {
		t.Errorf("the relays report:\n%s", output)
	}
	o.requireAllExecuted()

	for range 2 {
		o.AwaitDelivery()
		o.relay.Kill(t)
		o.replaceLeader()
	}
	o.must(o.Judge().ExactlyOnce())
}

func (o *production) startStandby(address string) *proctest.Relay {
	o.t.Helper()
	standby := &proctest.Relay{Proc: o.startProgram(block{text: relayCommand + " -web.listen-address " + address})}
	standby.Listening(o.t).Await(o.t, 0, "waiting for the replication slot")
	return standby
}

// replaceLeader waits until the standby has taken over from a leader that has ended, and restarts that one as the standby.
func (o *production) replaceLeader() {
	o.t.Helper()
	o.standby.AwaitReady(o.t)
	o.relay, o.standby = o.standby, o.startStandby(o.relay.Addr)
}
