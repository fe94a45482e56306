package kafka_test

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// holdResponsesFrom withholds the response to the nth produce request, and all later ones, until the
// link is healed. The returned function waits until that has begun.
func (c *cluster) holdResponsesFrom(t *testing.T, nth int) (awaitHold func()) {
	var holding atomic.Bool
	c.atProduce(func(n int) {
		if n == nth {
			c.links[0].Set(faultproxy.ToClient, faultproxy.Faults{Stall: true})
			holding.Store(true)
		}
	})
	return func() { eventually(t, "a withheld response", holding.Load) }
}

func (r *rig) awaitRequests(t *testing.T, n int) {
	t.Helper()
	eventually(t, fmt.Sprintf("%d requests in flight", n), func() bool { return r.Status().Requests >= n })
}

// Throughput to a distant broker is the bytes in flight divided by the round-trip time.
func TestBacklogFillsFiveRequests(t *testing.T) {
	t.Parallel()
	const size = 3000
	for partitions, want := range map[int32]int{1: 2_500_000, 6: 3_000_000} {
		c := newCluster(t, kfake.SeedTopics(partitions, "a"))
		awaitHold := c.holdResponsesFrom(t, 8)
		all := messages("a", 5000, 600)
		for _, m := range all {
			m.Value = append(m.Value, make([]byte, size)...)
		}
		r, src := newRig(t, patient(c.config())), newSource(all...)
		run := r.start(t, src)
		awaitHold()
		t.Cleanup(c.links[0].Heal)
		eventually(t, "five full requests", func() bool {
			s := r.Status()
			return s.Requests == 5 && s.InFlight*size >= want
		})
		c.links[0].Heal()
		run.finish(src)
		checkOnce(t, c, "a", src)
	}
}

// A broker's cost is per batch, so small batches grow during the previous request instead.
func TestSmallBatchesAreNotPipelined(t *testing.T) {
	t.Parallel()
	const records = 8000
	c := newCluster(t, kfake.SeedTopics(800, "a"))
	awaitHold := c.holdResponsesFrom(t, 1)
	all := messages("a", records, records)
	for _, m := range all {
		m.Value = append(m.Value, make([]byte, 250)...)
	}
	r, src := newRig(t, patient(c.config())), newSource(all...)
	run := r.start(t, src)
	awaitHold()
	t.Cleanup(c.links[0].Heal)
	r.awaitRequests(t, 1)
	if s := r.Status(); s.Requests != 1 || s.InFlight == records {
		t.Errorf("%d requests with %d records are in flight, want one with a part of them", s.Requests, s.InFlight)
	}
	c.links[0].Heal()
	run.finish(src)
	checkOnce(t, c, "a", src)
}

// The broker recognizes all five retried batches only if they keep their records and sequence numbers.
func TestPipelinedBatchesAreRetriedWithoutDuplicates(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.BatchSize = 1000
	awaitHold := c.holdResponsesFrom(t, 2)
	r, src := newRig(t, cfg), newSource(messages("a", 500, 3)...)
	run := r.start(t, src)
	awaitHold()
	r.awaitRequests(t, 5)
	eventually(t, "all five batches in the log", func() bool { return c.end("a") == 500-r.Status().Queued })
	c.cut()
	c.links[0].Heal()
	run.finish(src)
	checkOnce(t, c, "a", src)
	r.obs.checkSequence(t)
}

func TestStopAcknowledgesAllPipelinedBatches(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.BatchSize = 1000
	awaitHold := c.holdResponsesFrom(t, 2)
	r, src := newRig(t, cfg), newSource(messages("a", 500, 3)...)
	run := r.start(t, src)
	awaitHold()
	r.awaitRequests(t, 5)
	run.cancel(errStop)
	c.links[0].Heal()
	run.stop(deadline)
	if acked, written := len(src.ackedMessages()), c.end("a"); acked != written || written == 500 {
		t.Errorf("%d of 500 records were written and %d acknowledged", written, acked)
	}
}

// A broker without state for a producer accepts any sequence number, so a second batch could overtake the first.
func TestOneBatchInFlightWhileBrokerMayLackProducerState(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		request int
		fault   *kerr.Error
		age     time.Duration
	}{
		"first batch":         {request: 1},
		"after an epoch bump": {request: 2, fault: kerr.UnknownProducerID},
		"old timestamps":      {request: 3, age: 48 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a"))
			cfg := c.config()
			cfg.BatchSize = 1000
			awaitHold := c.holdResponsesFrom(t, tc.request)
			if tc.fault != nil {
				c.Fault(kfake.Fault{Keys: produceKey, Err: tc.fault, Count: 1})
			}
			all := messages("a", 500, 3)
			for _, m := range all {
				m.Timestamp -= tc.age.Milliseconds()
			}
			r, src := newRig(t, cfg), newSource(all...)
			run := r.start(t, src)
			awaitHold()
			src.give(message("a", "last", 500))
			eventually(t, "another turn of the loop", func() bool {
				s := r.Status()
				return len(src.ackedMessages())+s.InFlight+s.Queued == 501
			})
			if n := r.Status().Requests; n != 1 {
				t.Errorf("%d requests are in flight, want 1", n)
			}
			c.links[0].Heal()
			run.finish(src)
		})
	}
}

func TestRealKafkaNothingOvertakesRejectedRecord(t *testing.T) {
	needKafka(t)
	t.Parallel()
	c := kafkatest.Shared(t)
	for _, at := range []int{0, 20, 300} {
		topic := kafkatest.UniquePrefix(t) + "a"
		if err := c.CreateTopic(t.Context(), topic, 1, 1, map[string]string{"message.timestamp.after.max.ms": "3600000"}); err != nil {
			t.Fatal(err)
		}
		cfg := realConfig(c)
		cfg.BatchSize = 1000
		// Recent brokers check the first sequence number of a partition that is still empty.
		newRig(t, cfg).runAll(t, newSource(message(topic, "other", 999)))
		src := newSource(messages(topic, 500, 1)...)
		bad := src.given[at]
		bad.Timestamp = time.Now().AddDate(1, 0, 0).UnixMilli()
		checkRecordError(t, newRig(t, cfg).fails(t, src), bad, kafka.ReasonTimestamp)
		checkStopped(t, c, topic, src, bad)
	}
}

// Faults are drawn for each request, so they keep hitting a full pipeline however fast the machine is.
func TestRandomFaultsInFullPipeline(t *testing.T) {
	t.Parallel()
	codes := []*kerr.Error{kerr.NotEnoughReplicas, kerr.RequestTimedOut, kerr.NotLeaderForPartition, kerr.CorruptMessage, kerr.UnknownProducerID}
	for seed := range uint64(4 * *roundsFlag) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			rnd := rand.New(rand.NewPCG(seed, *seedFlag))
			c := newCluster(t, kfake.SeedTopics(1+int32(seed%2)*2, "a", deadTopic))
			cfg := c.withDeadLetters()
			cfg.BatchSize = 600
			all := messages("a", 2000, 10)
			var bad []*kafka.Message
			for range 8 {
				m := all[rnd.IntN(len(all))]
				m.Value = append(m.Value, badMark...)
				bad = append(bad, m)
			}
			c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Count: -1, When: holdsValue(badMark), Err: kerr.InvalidRecord})
			c.atProduce(func(int) {
				switch rnd.IntN(24) {
				case 0:
					c.loseAnswer()
				case 1, 2:
					c.Fault(kfake.Fault{Keys: produceKey, Topic: "a", Count: 1, Err: codes[rnd.IntN(len(codes))]})
				}
			})
			src := newSource(all...)
			newRig(t, cfg).runAll(t, src)
			checkComplete(t, c, "a", src, lettersOf(t, c, all, bad)...)
		})
	}
}
