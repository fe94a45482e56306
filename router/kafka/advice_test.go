package kafka_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func TestTopicWithTooFewPartitionsIsLoggedOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "fewer"), kfake.SeedTopics(3, "equal"), kfake.SeedTopics(4, "more"))
	cfg := c.withDeadLetters() // whose topic has one partition by design
	cfg.TopicCreation = kafka.TopicCreation{Enable: true, Partitions: 3}
	r := newRig(t, cfg)
	for range 2 {
		var all []*kafka.Message
		for i, topic := range []string{"fewer", "equal", "more", "new", "not a topic"} {
			all = append(all, message(topic, "k", i))
		}
		r.runAll(t, newSource(all...))
	}
	log := r.log.String()
	if strings.Count(log, "fewer partitions") != 1 || !strings.Contains(log, "--alter --topic fewer --partitions 3") {
		t.Error("want one warning, with the command that adds partitions")
	}
	if !strings.Contains(log, `"topic":"new","partitions":3,"replicas":1,"message":"created topic"`) || strings.Contains(log, "missing topic") {
		t.Error("want the new topic to be logged as created")
	}
}

func TestDeadLetterHasTheRemedyOfTheStop(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.create(t, "a", 1, "max.message.bytes", "20000")
	for name, spoil := range map[string]func(*kafka.Message){
		"topic's limit": func(m *kafka.Message) { m.Value = make([]byte, 30_000) },
		"relay's limit": func(m *kafka.Message) { m.Value = make([]byte, 2<<20) },
		"topic name":    func(m *kafka.Message) { m.Topic = "not a topic" },
		"partition":     func(m *kafka.Message) { m.Partition = 7 },
		"timestamp":     func(m *kafka.Message) { m.Timestamp = -5 },
	} {
		unsendable := func() *source {
			m := message("a", "k", 0)
			spoil(m)
			return newSource(m)
		}
		stop, ok := errors.AsType[*kafka.RecordError](newRig(t, c.config()).fails(t, unsendable()))
		if !ok || stop.Hint == "" {
			t.Fatalf("%s: the stop has no remedy: %v", name, stop)
		}
		r := newRig(t, c.withDeadLetters())
		r.runAll(t, unsendable())
		if !strings.Contains(r.log.String(), `"remedy":"`+strings.NewReplacer("\n", `\n`, "\t", `\t`).Replace(stop.Hint)) {
			t.Errorf("%s: the log lacks %q", name, stop.Hint)
		}
	}
}

func TestGivingUpOnAMissingTopicIsNotARecovery(t *testing.T) {
	t.Parallel()
	cfg := newCluster(t).withDeadLetters()
	cfg.TopicCreation = kafka.TopicCreation{Partitions: 12, ReplicationFactor: 3}
	r := newRig(t, cfg)
	r.runAll(t, newSource(message("missing", "k", 0)))
	if strings.Contains(r.log.String(), "recovered") {
		t.Error("the log reports a recovery")
	}
	if !strings.Contains(r.log.String(), "--create --topic missing --partitions 12 --replication-factor 3 --config min.insync.replicas=2") {
		t.Error("the printed command lacks the configured counts")
	}
}
