package stuck_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

var relayCommit = flag.String("relay", "", "run the relays of this `commit` instead of the current ones")

const (
	exitOperator    = 3
	exitUnconfirmed = 4
)

// startRelay restores the default lease, because a busy machine could let the harness's short one expire.
func (r *rig) startRelay() *proctest.Relay {
	r.t.Helper()
	return launchRelay(r.t, r.Deployment, "-config=outbox.conf", "-bootstrap.servers="+r.kafka.link.Addr(), "-lease.duration=10s")
}

// launchRelay starts the current relay, or that of the commit in -relay.
func launchRelay(t *testing.T, d *deployment.Deployment, args ...string) *proctest.Relay {
	t.Helper()
	config := procs.Config{Dir: d.Dir, Args: args}
	if *relayCommit != "" {
		config.Path = release.Relay(t, release.Version(*relayCommit))
	}
	return proctest.Launch(t, config).Listening(t)
}

// supervise restarts a relay after the exit that the cell allows. Any other exit fails the test.
func (r *rig) supervise() {
	r.t.Helper()
	if !r.pruner.Running() {
		r.t.Fatal("the pruner has exited")
	}
	for i, relay := range r.relays {
		if relay.Running() {
			continue
		}
		relay.MustEnd(r.t, exitOperator)
		if cause := relay.LastError(r.t); r.except.exit == "" || !strings.Contains(cause, r.except.exit) {
			r.t.Fatalf("a relay has exited: %s", cause)
		}
		r.t.Logf("restarting a relay after its exit with %q", r.except.exit)
		r.relays[i] = r.startRelay()
	}
}

// awaitRelay waits until the status of exactly one relay matches, and returns that relay's index.
func (r *rig) awaitRelay(what string, matches func(proctest.Status) bool) (index int) {
	r.t.Helper()
	r.await("exactly one relay "+what, func(ctx context.Context) error {
		first, firstErr := r.relays[0].Status(ctx)
		second, secondErr := r.relays[1].Status(ctx)
		if err := errors.Join(firstErr, secondErr); err != nil {
			return err
		}
		if matches(first) == matches(second) {
			return fmt.Errorf("they report %+v and %+v", first, second)
		}
		index = slices.IndexFunc([]proctest.Status{first, second}, matches)
		return nil
	})
	return index
}

// awaitOneSender fails if both relays keep events. Both would send them when the fault ends, and luck would decide their order.
func (r *rig) awaitOneSender() {
	r.t.Helper()
	r.awaitRelay("has events in flight", func(s proctest.Status) bool { return s.Unacked.Events > 0 })
}

// awaitRecovery waits until a slot recovery has read events from the table.
func (r *rig) awaitRecovery() {
	r.t.Helper()
	r.awaitRelay("polls for a slot recovery", func(s proctest.Status) bool { return s.Mode == "polling" && s.Unacked.Events > 0 })
}

func (r *rig) awaitLog(text string) {
	r.t.Helper()
	r.await(fmt.Sprintf("a relay logs %q", text), func(context.Context) error {
		if !slices.ContainsFunc(r.relays[:], func(relay *proctest.Relay) bool { return strings.Contains(relay.Stderr(), text) }) {
			return errors.New("neither has")
		}
		return nil
	})
}

// awaitStream returns the relays once one of them is ready and streams from the slot.
func (r *rig) awaitStream() (leader, standby *proctest.Relay) {
	r.t.Helper()
	i := r.awaitRelay("streams and is ready", func(s proctest.Status) bool { return s.Mode == "replication" && s.Ready })
	return r.relays[i], r.relays[1-i]
}
