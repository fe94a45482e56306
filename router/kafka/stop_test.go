package kafka_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
)

var errStop = errors.New("the test says stop")

// stop cancels Run, which must return the cause within that time.
func (r *running) stop(within time.Duration) {
	r.t.Helper()
	start := time.Now()
	r.cancel(errStop)
	if err := r.wait(); !errors.Is(err, errStop) {
		r.t.Fatalf("Run returned %v, want the cause of the stop", err)
	}
	if within < deadline { // wait has enforced the deadline
		timed.AtMost(r.t, "the stop", time.Since(start), within)
	}
}

// A stop while requests are in flight: nothing new is sent, answers that come are
// reported, the next Run goes on in order.
func TestStopReportsWhatIsInFlight(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	release := c.holdAnswers()
	src := newSource(messages("a", 100, 10)...)
	run := r.start(t, src)
	eventually(t, "the first batch in the log", func() bool { return c.end("a") == 100 })
	src.give(messages("a", 200, 10)[100:]...)
	eventually(t, "the second batch queued", func() bool { return r.Status().Queued == 100 })
	time.AfterFunc(50*time.Millisecond, release)
	run.stop(deadline)
	if acked, there := len(src.ackedMessages()), c.end("a"); acked != 100 || there != 100 {
		t.Errorf("%d records are acknowledged and %d in the log, want the 100 in flight", acked, there)
	}
	if s := r.Status(); s.InFlight != 0 || s.Queued != 0 || s.Requests != 0 {
		t.Errorf("status between two Runs: %+v", s)
	}
	all := slices.Clone(src.given)
	src.rewind()
	r.runAll(t, src)
	src.given = all
	checkOnce(t, c, "a", src)
}

// A relay that was frozen until another one went on wakes up with records in its queues. They wait until the source knows
// whether it still leads.
func TestQueuedRecordsWaitWhileNothingMayBeSent(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	release := c.holdAnswers()
	src := newSource(messages("a", 100, 10)...)
	run := r.start(t, src)
	eventually(t, "the first batch in the log", func() bool { return c.end("a") == 100 })
	src.give(messages("a", 200, 10)[100:]...)
	src.close()
	eventually(t, "the second batch queued", func() bool { return r.Status().Queued == 100 })
	src.silent.Store(true)
	release()
	src.await(t, 100)
	eventually(t, "the others stay where they are", func() bool { s := r.Status(); return s.InFlight == 0 && s.Queued == 100 })
	src.silent.Store(false)
	src.wake()
	if err := run.wait(); err != nil {
		t.Error(err)
	}
	checkOnce(t, c, "a", src)
}

// No answer comes: the stop is bounded, and what was in doubt is sent again by
// the next Run, before anything else.
func TestStopAbandons(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.AbandonTimeout = 100 * time.Millisecond
	r := newRig(t, cfg)
	release := c.holdAnswers()
	src := newSource(messages("a", 100, 10)...)
	run := r.start(t, src)
	eventually(t, "the batch in the log", func() bool { return c.end("a") == 100 })
	run.stop(3 * time.Second)
	if n := len(src.ackedMessages()); n != 0 {
		t.Errorf("%d records were acknowledged without an answer", n)
	}
	release()
	src.rewind()
	src.give(messages("a", 200, 10)[100:]...)
	r.runAll(t, src)
	if repeats := checkComplete(t, c, "a", src); repeats != 100 {
		t.Errorf("%d records are in the log twice, want the 100 that were in doubt", repeats)
	}
}

// A request of one Run is held up on its way until the next Run has sent newer events of
// the key: it must not land behind them, or a compacted topic keeps the old value.
func TestLateRequestDoesNotLandBehindNewerEvents(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.AbandonTimeout = 10 * time.Millisecond
	r := newRig(t, cfg)
	all := messages("a", 4, 1)
	src := newSource(all[0])
	run := r.start(t, src)
	src.await(t, 1)
	frozen := make(chan struct{})
	thaw := sync.OnceFunc(func() { close(frozen) })
	defer thaw()
	var arrived atomic.Bool
	c.atProduce(func(n int) {
		if n == 1 {
			arrived.Store(true)
			c.SleepControl(func() { <-frozen })
		}
	})
	src.give(all[1])
	eventually(t, "the request at the broker", arrived.Load)
	run.stop(deadline)
	src.rewind()
	src.give(all[2:]...)
	r.runAll(t, src)
	late := c.Fault(kfake.Fault{Keys: produceKey, Observe: true, Count: -1})
	thaw()
	eventually(t, "the late request at the broker", func() bool { return late.Hits() == 1 })
	src.given = all
	checkOnce(t, c, "a", src)
}

// patient makes a stop that waits for an answer fail its test, on any machine.
func patient(cfg kafka.Config) kafka.Config {
	cfg.RequestTimeout, cfg.AbandonTimeout = time.Hour, time.Hour
	return cfg
}

// A stop while there is no broker at all, and while one accepts connections but
// says nothing.
func TestStopWithoutBroker(t *testing.T) {
	t.Parallel()
	for name, stall := range map[string]bool{"refused": false, "silent": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			c.refuse(!stall)
			c.links[0].SetBoth(faultproxy.Faults{Stall: stall})
			r := newRig(t, patient(c.config()))
			run := r.start(t, newSource(messages("a", 10, 1)...))
			eventually(t, "all taken", func() bool { return r.Status().Queued == 10 })
			run.stop(8 * time.Second) // nothing is in flight
		})
	}
}

// A request that still waits for its connection is not sent after the stop, and
// nobody waits for its answer.
func TestStopBeforeConnected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, patient(c.config()))
	hang := make(chan struct{})
	let := sync.OnceFunc(func() { close(hang) })
	defer let()
	asked := 0
	c.ControlKey(int16(kmsg.ApiVersions), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if asked++; asked > 2 { // the first two are of the connection that only asks
			c.SleepControl(func() { <-hang })
		}
		return nil, nil, false
	})
	src := newSource(messages("a", 10, 1)...)
	run := r.start(t, src)
	eventually(t, "a request at hand", func() bool { return r.Status().Requests == 1 })
	run.stop(8 * time.Second)
	let()
	src.rewind()
	src.give(messages("a", 20, 1)[10:]...)
	r.runAll(t, src)
	checkOnce(t, c, "a", src) // nothing was sent after the stop
}

func TestRunTwiceAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	src := newSource(messages("a", 1, 1)...)
	run := r.start(t, src)
	src.await(t, 1)
	if r.Run(context.Background(), newSource()) == nil || r.Close() == nil {
		t.Error("a second Run, or Close, was let in during Run")
	}
	run.finish(src)
}

// Run after Run on the same connections.
func TestRunAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(3), kfake.SeedTopics(3, "a"))
	r := newRig(t, c.config())
	taken := c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Observe: true, Count: -1})
	for i := range 10 {
		r.runAll(t, newSource(messages("a", 500*(i+1), 50)[500*i:]...))
	}
	open := 0
	for _, link := range c.links {
		open += link.Connections()
	}
	if taken.Hits() != 1 || open > 4 || c.end("a") != 5000 {
		t.Errorf("%d records are there after 10 Runs, with %d producer ids and %d open connections; want 5000, one with 10 epochs, and one to each broker and to ask",
			c.end("a"), taken.Hits(), open)
	}
}
