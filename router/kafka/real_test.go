package kafka_test

import (
	"context"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// The tests of this file run against a real Apache Kafka: what it does differently
// from a fake one is what they are for. -short leaves all of them out.
func needKafka(t *testing.T) {
	t.Helper()
	need.FullSuite(t, "a real Kafka")
}

func realConfig(c *kafkaserver.Cluster) kafka.Config {
	return kafka.Config{BootstrapServers: c.Addrs(), RequestTimeout: 10 * time.Second}
}

// What a real broker says to records that it will never take.
func TestRealKafkaRefuses(t *testing.T) {
	needKafka(t)
	t.Parallel()
	c := kafkatest.Shared(t)
	for _, tc := range []struct {
		name   string
		config map[string]string
		bad    func(*router.Record)
		reason string
	}{
		{
			"no key on a compacted topic",
			map[string]string{"cleanup.policy": "compact"},
			func(r *router.Record) { r.Key, r.Partition = nil, 0 },
			"INVALID_RECORD",
		},
		{
			"larger than the topic allows",
			map[string]string{"max.message.bytes": "3000"},
			func(r *router.Record) { r.Value, r.Partition = make([]byte, 5000), 0 },
			"MESSAGE_TOO_LARGE",
		},
		{
			"timestamp in the future",
			map[string]string{"message.timestamp.after.max.ms": "3600000"},
			func(r *router.Record) { r.Timestamp, r.Partition = time.Now().AddDate(1, 0, 0).UnixMilli(), 0 },
			"INVALID_TIMESTAMP",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			topic := kafkatest.UniquePrefix(t) + "a"
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			if err := c.CreateTopic(ctx, topic, 1, 1, tc.config); err != nil {
				t.Fatal(err)
			}
			r := newRig(t, realConfig(c))
			src := newSource(messages(topic, 500, 10)...)
			bad := src.given[300]
			tc.bad(&bad.Record)
			checkRecordError(t, r.fails(t, src), bad, tc.reason)
			if n := len(src.ackedMessages()); n != 300 {
				t.Errorf("%d records were acknowledged, want the 300 before the bad record", n)
			}
			src.rewind(bad)
			r.runAll(t, src)
			if n := len(readAll(t, c, topic)); n != 499 {
				t.Errorf("the topic holds %d records, want all but the bad record", n)
			}
		})
	}
}

func TestRealKafkaTopics(t *testing.T) {
	needKafka(t)
	t.Parallel()
	c := kafkatest.Shared(t)
	prefix := kafkatest.UniquePrefix(t)

	cfg := realConfig(c)
	ghost := newRig(t, cfg)
	src := newSource(message(prefix+"ghost", "k", 1))
	run := ghost.start(t, src)
	ghost.troubled(t, "kafka-topics")
	kafkatest.Topic(t, c, prefix+"ghost", 1)
	run.finish(src)

	cfg.TopicCreation = kafka.TopicCreation{Enable: true, Partitions: 4}
	cfg.CompressionType = "zstd"
	made := newSource(messages(prefix+"made", 1000, 10)...)
	newRig(t, cfg).runAll(t, made)
	checkOnce(t, c, prefix+"made", made)
}

// A broker that makes topics by itself does so for a record, and never for a look. Its
// producers' states expire soon: after that the next record of one that was idle still passes.
func TestRealKafkaForgetsProducer(t *testing.T) {
	needKafka(t)
	t.Parallel()
	c := kafkatest.New(t, kafkaserver.Config{Settings: map[string]string{
		"auto.create.topics.enable": "true", "num.partitions": "4",
		"producer.id.expiration.ms": "500", "producer.id.expiration.check.interval.ms": "100",
	}})
	facts := func() kafka.TopicFacts {
		s, err := kafka.Check(t.Context(), realConfig(c), kafka.Topics{Fixed: []string{"new"}})
		if err != nil || len(s.Topics) != 1 {
			t.Fatalf("%+v, %v", s, err)
		}
		return s.Topics[0]
	}
	for range 2 {
		if got := facts(); !got.Missing || got.Err != nil {
			t.Fatalf("before the first record: %+v", got)
		}
	}
	src := newSource(messages("new", 1000, 10)...)
	run := newRig(t, realConfig(c)).start(t, src)
	src.await(t, 1000)
	if got := facts(); got.Partitions != 4 {
		t.Errorf("after it: %+v", got)
	}
	expired := time.NewTimer(2 * time.Second) // no event tells that the broker has forgotten
	defer expired.Stop()
	<-expired.C
	src.give(messages("new", 2000, 10)[1000:]...)
	run.finish(src)
	checkOnce(t, c, "new", src)
}

// Of three brokers one after the other is killed, started again, frozen and woken: leaders move, min.insync.replicas holds.
func TestRealKafkaLosesBrokers(t *testing.T) {
	needKafka(t)
	t.Parallel()
	const total = 24_000
	c := kafkatest.New(t, kafkaserver.Config{Brokers: 3})
	topic := kafkatest.UniquePrefix(t) + "a"
	ctx, cancel := context.WithTimeout(t.Context(), 3*deadline)
	defer cancel()
	if err := c.CreateTopic(ctx, topic, 6, 3, map[string]string{"min.insync.replicas": "2"}); err != nil {
		t.Fatal(err)
	}
	r := newRig(t, realConfig(c))
	all := messages(topic, total, 60)
	src := newSource()
	run := r.start(t, src)
	fed := 0
	feed := func(n int) {
		for end := fed + n; fed < end; fed += 200 {
			src.give(all[fed : fed+200]...)
			src.await(t, fed-2000)
		}
	}
	start := func(i int) error { return c.StartBroker(ctx, i) }
	for i, f := range []struct{ away, back func(int) error }{{c.Kill, start}, {c.Pause, c.Resume}, {c.Kill, start}} {
		feed(total / 6)
		if err := f.away(i); err != nil {
			t.Fatal(err)
		}
		feed(total / 6)
		if err := f.back(i); err != nil {
			t.Fatal(err)
		}
	}
	run.finish(src)
	repeats := checkComplete(t, c, topic, src)
	t.Logf("%d repeats, counts %v", repeats, r.obs.counts)
}
