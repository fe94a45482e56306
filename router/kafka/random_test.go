package kafka_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

var (
	seedFlag   = flag.Uint64("seed", 1, "seed of the random test; 0 uses the clock")
	roundsFlag = flag.Int("rounds", 2, "rounds of the random test for each number of partitions")
)

// chaos makes trouble of all kinds, at random, until its context is done.
type chaos struct {
	*cluster
	rand       *rand.Rand
	partitions int32
}

// codes are answers that a healthy producer gets over.
var chaosCodes = []*kerr.Error{
	kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend,
	kerr.UnknownServerError, kerr.KafkaStorageError, kerr.CorruptMessage, kerr.UnknownTopicOrPartition,
	kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch, kerr.MessageTooLarge,
	kerr.PolicyViolation, kerr.InvalidTopicException,
}

func (c *chaos) run(ctx context.Context) {
	tick := time.NewTicker(3 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			c.refuse(false)
			return
		case <-tick.C:
			c.once()
		}
	}
}

func (c *chaos) once() {
	switch c.rand.IntN(8) {
	case 0, 1, 2:
		code, topic := chaosCodes[c.rand.IntN(len(chaosCodes))], ""
		if code == kerr.MessageTooLarge {
			topic = "a" // a lone dead letter that is too large is another story
		}
		partition := c.rand.Int32N(c.partitions)
		c.Fault(kfake.Fault{
			Keys: produceKey, Err: code, Topic: topic,
			Partitions: []int32{partition}, Count: 1 + c.rand.IntN(3),
			When: func(req kmsg.Request) bool { // a lone record that is too large is another story
				for _, t := range req.(*kmsg.ProduceRequest).Topics {
					for _, p := range t.Partitions {
						if p.Partition == partition && len(p.Records) <= 2000 {
							return false
						}
					}
				}
				return true
			},
		})
	case 3:
		c.loseAnswer()
	case 4:
		c.cut()
	case 5:
		_ = c.MoveTopicPartition("a", c.rand.Int32N(c.partitions), c.rand.Int32N(int32(len(c.links))))
	case 6:
		c.refuse(c.rand.IntN(2) == 0)
	case 7:
		c.refuse(false)
	}
}

// churn gives all messages bit by bit, with stops and new Runs in between, while there is
// trouble; then it lets everything end well.
func churn(t *testing.T, r *rig, src *source, all []*kafka.Message, rnd *rand.Rand, trouble *chaos) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var wg sync.WaitGroup
	wg.Go(func() { trouble.run(ctx) })
	run := r.start(t, src)
	pause := time.NewTicker(time.Millisecond)
	defer pause.Stop()
	for given := 0; given < len(all); {
		n := min(1+rnd.IntN(300), len(all)-given)
		src.give(all[given : given+n]...)
		given += n
		<-pause.C
		if rnd.IntN(20) == 0 {
			run.stop(deadline)
			src.rewind()
			run = r.start(t, src)
		}
	}
	stop()
	wg.Wait()
	run.finish(src)
	src.given = all
}

// badMark in a value makes the broker refuse it.
const badMark = "BAD"

// spoil makes some messages refused, in all the ways there are.
func spoil(rnd *rand.Rand, all []*kafka.Message) (bad []*kafka.Message) {
	for i, m := range all {
		if rnd.IntN(100) > 2 {
			continue
		}
		bad = append(bad, m)
		switch rnd.IntN(5) {
		case 0:
			m.Topic = "Order Item"
		case 1:
			m.Partition = 99
		case 2:
			m.Refused = &kafka.Refusal{Stage: kafka.StageRoute, Partition: -1, Reason: "ROW", Detail: "at random"}
			m.Topic = ""
		default:
			m.Value = fmt.Appendf(nil, "%06d%s", i, badMark)
		}
	}
	return bad
}

// TestRandomFaults sends while everything that may fail does, with stops and new Runs in
// between. Whatever happens, all that was given is acknowledged once and in the log, in the
// order of its key; where some records can never be accepted, these are in the dead-letter topic.
func TestRandomFaults(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "many fake brokers")
	seed := *seedFlag
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	for _, partitions := range []int32{1, 6} {
		for round := range *roundsFlag {
			for _, refusals := range []bool{false, true} {
				t.Run(fmt.Sprintf("%d partitions, round %d, with refusals %t", partitions, round, refusals), func(t *testing.T) {
					t.Parallel()
					randomFaults(t, seed+uint64(round), partitions, refusals)
				})
			}
		}
	}
}

func randomFaults(t *testing.T, seed uint64, partitions int32, refusals bool) {
	t.Logf("repeat with -seed=%d -rounds=1", seed)
	rnd := rand.New(rand.NewPCG(seed, uint64(partitions)))
	c := newCluster(t, kfake.NumBrokers(3), kfake.SeedTopics(partitions, "a", deadTopic))
	cfg := c.withDeadLetters()
	cfg.AbandonTimeout = 20 * time.Millisecond
	cfg.RequestTimeout = time.Second
	cfg.Linger = time.Duration(rnd.IntN(2)) * time.Millisecond
	cfg.BatchSize = []int{1500, 10_000, kafka.DefaultBatchSize}[rnd.IntN(3)]
	if seed%2 == 0 { // small batches and delayed responses keep several requests in flight
		cfg.BatchSize = 4000
		for _, link := range c.links {
			link.Set(faultproxy.ToClient, faultproxy.Faults{Delay: time.Millisecond})
		}
	}
	all := messages("a", 20_000, 40)
	var bad []*kafka.Message
	if refusals {
		all = all[:5000]
		bad = spoil(rnd, all)
		c.Fault(kfake.Fault{
			Keys: produceKey, Topic: "a", Count: -1, When: holdsValue(badMark),
			Err: []*kerr.Error{kerr.InvalidRecord, kerr.InvalidTimestamp}[rnd.IntN(2)],
		})
	} else {
		cfg.DeadLetters = kafka.DeadLetters{}
	}
	r, src := newRig(t, cfg), newSource()
	churn(t, r, src, all, rnd, &chaos{cluster: c, rand: rand.New(rand.NewPCG(seed, 99)), partitions: partitions})
	deadLetters := lettersOf(t, c, all, bad)
	repeats := checkComplete(t, c, "a", src, deadLetters...)
	t.Logf("%d repeats, %d dead letters, counts %v", repeats, len(deadLetters), r.obs.counts)
}

// lettersOf are the messages in the dead-letter topic, which must have all that are bad. A
// fault of the fake broker fails every batch of its request, and so may make a dead letter
// of a neighbour, too.
func lettersOf(t *testing.T, c *cluster, all, bad []*kafka.Message) (letters []*kafka.Message) {
	t.Helper()
	there := make(map[string]bool)
	for _, letter := range readAll(t, c, deadTopic) {
		there[string(letter.Value)] = true
	}
	for _, m := range bad {
		if !there[string(m.Value)] {
			t.Errorf("%s is not in the dead-letter topic", m.Value)
		}
	}
	for _, m := range all {
		if there[string(m.Value)] {
			letters = append(letters, m)
		}
	}
	if len(letters)-len(bad) > len(all)/2 {
		t.Errorf("%d dead letters for %d bad records", len(letters), len(bad))
	}
	return letters
}
