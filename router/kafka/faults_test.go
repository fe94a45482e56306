package kafka_test

import (
	"slices"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

var produceKey = []kmsg.Key{kmsg.Produce}

func TestSendAll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(3), kfake.SeedTopics(6, "a"))
	r := newRig(t, c.config())
	src := newSource(messages("a", 20_000, 100)...)
	r.runAll(t, src)
	checkOnce(t, c, "a", src)
	if n := r.obs.count("acked ", "a"); n != 20_000 {
		t.Errorf("the observer counted %d acknowledgements", n)
	}
	if s := r.Status(); s.LastAck.IsZero() || !s.RetryingSince.IsZero() || !s.OldestRequest.IsZero() || s.InFlight != 0 || s.Queued != 0 {
		t.Errorf("status after the end: %+v", s)
	}
}

// The broker takes a batch and its answer is lost: the repeat is recognised, because what
// came meanwhile has not joined it.
func TestLostAnswers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.BatchSize = 10_000
	r := newRig(t, cfg)
	c.atProduce(func(n int) {
		if n%3 == 1 {
			c.loseAnswer()
		}
	})
	src := newSource(messages("a", 3000, 30)...)
	r.runAll(t, src)
	checkOnce(t, c, "a", src)
	r.obs.checkSequence(t)
	if r.obs.failed("network") < 5 {
		t.Errorf("only %d answers were lost", r.obs.failed("network"))
	}
}

// A partition whose producer the broker has forgotten does not wait for another broker
// that hangs.
func TestForgottenProducerDoesNotWaitForHungBroker(t *testing.T) {
	t.Parallel()
	c, src := twoBrokers(t)
	r := newRig(t, c.config())
	release := c.stall(0)
	defer release()
	forgotten := c.Fault(kfake.Fault{Keys: produceKey, Nodes: []int32{1}, Err: kerr.UnknownProducerID, Count: 2})
	run := r.start(t, src)
	src.await(t, 100)
	if forgotten.Hits() != 2 {
		t.Errorf("%d of 2 faults were met", forgotten.Hits())
	}
	release()
	run.finish(src)
	checkOnce(t, c, "a", src)
}

// A broker that goes on with no epoch of a producer id gets another id.
func TestStubbornBrokerGetsNewProducerID(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	taken := c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Observe: true, Count: -1})
	c.Fault(kfake.Fault{Keys: produceKey, Err: kerr.UnknownProducerID, Count: 4})
	src := newSource(messages("a", 100, 5)...)
	r.runAll(t, src)
	checkComplete(t, c, "a", src)
	if n := taken.Hits(); n != 2 {
		t.Errorf("%d producer ids were taken, want a second one", n)
	}
}

// An answer that says nothing about a partition is no acknowledgement of it, and neither
// is silence.
func TestMissingPartitionInAnswer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		reason string
		answer func(kmsg.Request) kmsg.Response
	}{
		{"protocol", func(req kmsg.Request) kmsg.Response { return req.ResponseKind() }},
		{"timeout", func(kmsg.Request) kmsg.Response { return nil }},
	} {
		t.Run(c.reason, func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t, kfake.SeedTopics(1, "a"))
			cfg := cl.config()
			r := newRig(t, cfg)
			cl.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
				return c.answer(req), nil, true // once
			})
			src := newSource(messages("a", 10, 3)...)
			src.onAcked = func([]*kafka.Message) {
				if cl.end("a") == 0 {
					t.Error("acknowledged though nothing is in the log")
				}
			}
			r.runAll(t, src)
			checkOnce(t, cl, "a", src)
			if r.obs.failed(c.reason) == 0 {
				t.Errorf("the failure was not counted: %v", r.obs.counts)
			}
		})
	}
}

func TestLeaderMoves(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(3), kfake.SeedTopics(6, "a"))
	r := newRig(t, c.config())
	src := newSource()
	run := r.start(t, src)
	all := messages("a", 4000, 60)
	for i := 0; len(all) > 0; i++ {
		src.give(all[:200]...)
		all = all[200:]
		for p := range int32(6) {
			c.move(t, "a", p, (p+int32(i))%3)
		}
		src.await(t, 4000-len(all)-100)
	}
	run.finish(src)
	checkComplete(t, c, "a", src)
	if r.obs.failed("NOT_LEADER_OR_FOLLOWER") == 0 {
		t.Errorf("no leader had moved: %v", r.obs.counts)
	}
}

// While the broker withholds its answer nothing is acknowledged, and no second
// batch of the partition is sent.
func TestNothingIsAckedEarly(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	release := c.holdAnswers()
	src := newSource(messages("a", 10, 1)...)
	run := r.start(t, src)
	eventually(t, "the first batch in the log", func() bool { return c.end("a") == 10 })
	src.give(messages("a", 5000, 1)[10:]...)
	eventually(t, "the rest queued", func() bool { return r.Status().Queued == 4990 })
	if acked, there := len(src.ackedMessages()), c.end("a"); acked != 0 || there != 10 {
		t.Errorf("while the first answer is withheld %d records are acknowledged and %d in the log, want 0 and 10", acked, there)
	}
	if s := r.Status(); s.Requests != 1 || s.InFlight != 10 {
		t.Errorf("status: %+v, want one request of 10 records in flight", s)
	}
	release()
	run.finish(src)
	checkOnce(t, c, "a", src)
	if !slices.Equal(src.ackedMessages(), src.given) {
		t.Error("acknowledgements of one partition came out of order")
	}
}

// A broker that throttles is left alone for that long.
func TestThrottle(t *testing.T) {
	t.Parallel()
	const pause = 300 * time.Millisecond
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	r := newRig(t, c.config())
	at := make(chan time.Time, 100)
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		at <- time.Now()
		if len(at) > 1 {
			return nil, nil, false
		}
		resp := refusal(req, int16(sarama.ErrThrottlingQuotaExceeded))
		resp.ThrottleMillis = int32(pause / time.Millisecond)
		return resp, nil, true
	})
	src := newSource(messages("a", 10, 3)...)
	r.runAll(t, src)
	checkComplete(t, c, "a", src)
	if got := r.Stats().Throttled; got != pause || !containsAll(r.log.String(), "throttling", "quota") {
		t.Errorf("the throttle time was counted as %v, or was not logged", got)
	}
	first, second := <-at, <-at
	if waited := second.Sub(first); waited < pause*9/10 {
		t.Errorf("the request was repeated after %v, the broker had asked for %v", waited, pause)
	}
}

// refusal answers a request for partition 0 of topic a, and names records by their places
// in the batch.
func refusal(req kmsg.Request, code int16, places ...int32) *kmsg.ProduceResponse {
	resp := req.ResponseKind().(*kmsg.ProduceResponse)
	topic, partition := kmsg.NewProduceResponseTopic(), kmsg.NewProduceResponseTopicPartition()
	topic.Topic, partition.ErrorCode = "a", code
	for _, place := range places {
		e := kmsg.NewProduceResponseTopicPartitionErrorRecord()
		e.RelativeOffset, e.ErrorMessage = place, kmsg.StringPtr("it is odd")
		partition.ErrorRecords = append(partition.ErrorRecords, e)
	}
	topic.Partitions = append(topic.Partitions, partition)
	resp.Topics = append(resp.Topics, topic)
	return resp
}
