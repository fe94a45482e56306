package e2e_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// redWithin is how soon a relay must show that nothing flows.
const redWithin = 10 * time.Second

// linkedRig has the network between its relays and both sides in its hands. Everybody else goes past it.
type linkedRig struct {
	*rig
	toPostgres, toKafka *faultproxy.Proxy
	dsn                 string // over the network
}

func newLinkedRig(t testing.TB, s setup) *linkedRig {
	t.Helper()
	l := &linkedRig{toKafka: faultproxy.New(t, "")}
	s.fake = []kfake.Opt{kfake.ListenFn(func(network, address string) (net.Listener, error) {
		listener, err := net.Listen(network, address)
		if err != nil {
			return nil, err
		}
		l.toKafka.Forward(listener.Addr().String())
		return advertised{listener, l.toKafka.Addr()}, nil
	})}
	l.rig = newRig(t, s)
	l.toPostgres, l.dsn = faultproxy.Before(t, l.db.DSN)
	return l
}

// advertised is a listener that tells its clients the address of a proxy before it.
type advertised struct {
	net.Listener
	addr string
}

func (a advertised) Addr() net.Addr {
	addr, err := net.ResolveTCPAddr("tcp", a.addr)
	if err != nil {
		return a.Listener.Addr()
	}
	return addr
}

// swallow makes a network that swallows everything, and returns what heals it.
func swallow(p *faultproxy.Proxy) (end func()) {
	p.SetBoth(faultproxy.Faults{Stall: true})
	return p.Heal
}

// forget makes connections half-open, which the relay must get over alone.
func forget(t *testing.T, p *faultproxy.Proxy) (end func()) {
	if p.Forget() == 0 {
		t.Fatal("there was no connection to forget")
	}
	return func() {}
}

// forgetPostgres also rejects new connections until the stall has shown. Otherwise, a probe can find the session
// ended so early that the relay streams again before it reports any silence. The old connections stay half-open.
func forgetPostgres(t *testing.T, l *linkedRig) (end func()) {
	l.toPostgres.Refuse(true)
	forget(t, l.toPostgres)
	return func() { l.toPostgres.Refuse(false) }
}

// TestWatchdogSeesEveryStall makes events stop flowing while no process ends and nobody gets an error. Readiness and the
// metric must turn red, /livez must stay green, because a restart would not help, and events must flow again by
// themselves afterwards. What a broker under load does is in the soak.
func TestWatchdogSeesEveryStall(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		busy  bool // an event is on its way when it begins
		own   bool // on the shared server the clean-up of another test would end it
		begin func(t *testing.T, l *linkedRig) (end func())
		words string // that the reason must contain
	}{
		{"connections to PostgreSQL are half-open", false, false, forgetPostgres, "sent nothing"},
		{"network to PostgreSQL swallows everything", false, false, func(_ *testing.T, l *linkedRig) func() { return swallow(l.toPostgres) }, "sent nothing"},
		{"walsender is frozen", false, true, freezeWalsender, "sent nothing"},
		{"connections to the broker are half-open, idle", false, false, func(t *testing.T, l *linkedRig) func() { return forget(t, l.toKafka) }, "broker"},
		{"connections to the broker are half-open, busy", true, false, func(t *testing.T, l *linkedRig) func() { return forget(t, l.toKafka) }, "acknowledged"},
		{"network to the broker swallows everything, idle", false, false, func(_ *testing.T, l *linkedRig) func() { return swallow(l.toKafka) }, "broker"},
		{"network to the broker swallows everything, busy", true, false, func(_ *testing.T, l *linkedRig) func() { return swallow(l.toKafka) }, "acknowledged"},
		{"too few replicas are in sync", true, false, func(_ *testing.T, l *linkedRig) func() {
			return l.brokers.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, Count: -1}).Remove
		}, "in-sync replicas"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var s setup
			if test.own || test.busy { // other tests must not delay the commit of the stalled event
				s.server = pgtest.New(t, pgserver.Config{})
			}
			l := newLinkedRig(t, s)
			p := l.stream(t, "-database.url", l.dsn, "-request.timeout.ms", "12000")
			rows := l.insert(t, "a")
			l.arrive(t, rows)
			p.AwaitReady(t)
			if test.busy {
				rows = append(rows, postponeIdleCheck(t, l, p)...)
			}
			end := test.begin(t, l)
			if test.busy {
				rows = append(rows, l.insert(t, "b")...)
			}
			showsTheStall(t, p, test.words)
			end()
			rows = append(rows, l.insert(t, "c")...)
			l.arrive(t, rows)
			p.AwaitReady(t)
			nothingLost(t, l.finish(t, p, rows))
		})
	}
}

// postponeIdleCheck delivers one more event, and returns it. A producer reports unreachable brokers eight seconds after their
// last response, and a waiting event five seconds after its commit. Only a recent response lets the second report come first.
func postponeIdleCheck(t *testing.T, l *linkedRig, p *proctest.Relay) []judge.Committed {
	t.Helper()
	rows := l.insert(t, "recent")
	l.arrive(t, rows)
	p.AwaitUnacked(t, 0)
	return rows
}

// freezeWalsender stops the server's process that serves the relay.
func freezeWalsender(t *testing.T, l *linkedRig) (end func()) {
	pid := scalar[int](t, l.rig, `SELECT active_pid FROM pg_replication_slots WHERE slot_name = $1`, l.slot)
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	thaw := func() { _ = syscall.Kill(pid, syscall.SIGCONT) } // it may have ended
	t.Cleanup(thaw)
	return thaw
}

// TestWatchdogSeesOneHangingBroker lets one broker of two hang, so that only some keys stand still: the other goes on to
// acknowledge, which must not hide it.
func TestWatchdogSeesOneHangingBroker(t *testing.T) {
	t.Parallel()
	r := newSpreadRig(t)
	p := r.stream(t, placed...)
	rows := []judge.Committed{r.insertInto(t, 0), r.insertInto(t, 1)}
	r.arrive(t, rows)
	p.AwaitReady(t)
	held, release := r.holdProduce(t)
	rows = append(rows, r.insertInto(t, 0))
	await(t, "a request is held", held)
	stalled := time.Now()
	wait.Until(t, patience, "the relay is red", func(ctx context.Context) error {
		rows = append(rows, r.insertInto(t, 1))
		code, _, err := procs.Get(ctx, p.Addr, "/readyz")
		if err == nil && code != http.StatusServiceUnavailable {
			err = errors.New("it is still green")
		}
		return err
	})
	timed.AtMost(t, "noticing the hanging broker", time.Since(stalled), redWithin)
	showsTheStall(t, p, "one broker has not responded")
	release()
	r.arrive(t, rows)
	p.AwaitReady(t)
	once(t, r.finish(t, p, rows))
}

var notReady = regexp.MustCompile(`(?m)^outbox_relay_ready\{[^}]*\} 0$`)

// showsTheStall watches a relay from the moment on in which nothing flows any more.
func showsTheStall(t *testing.T, p *proctest.Relay, words string) {
	t.Helper()
	stalled := time.Now()
	if reason := p.AwaitRed(t, patience); !strings.Contains(reason, words) {
		t.Errorf("the reason does not contain %q: %s", words, reason)
	}
	timed.AtMost(t, "noticing the stall", time.Since(stalled), redWithin)
	if metrics := p.Get(t, "/metrics"); !notReady.MatchString(metrics) {
		t.Error("outbox_relay_ready is not 0")
	}
	if code, body, err := procs.Get(wait.Context(t, patience), p.Addr, "/livez"); err != nil || code != http.StatusOK {
		t.Errorf("/livez: status %d, %v: %s", code, err, body)
	}
}
