package e2e_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The broker's own cleaner compacts the topic. It would also create any topic that a client allows it to.
func TestVerifyOnCompactingBrokerThatCreatesTopics(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, kafkaserver.Config{Settings: map[string]string{
		"auto.create.topics.enable": "true",
		"log.cleaner.backoff.ms":    "100",
	}})
	r := newRig(t, setup{plain: true, dead: true, table: numberedTable})
	r.bootstrap = cluster.Bootstrap()
	topic := r.topics()[0]
	err := cluster.CreateTopic(wait.Context(t, patience), topic, 1, 1, map[string]string{
		"cleanup.policy":            "compact",
		"segment.ms":                "1",
		"min.cleanable.dirty.ratio": "0",
	})
	if err != nil {
		t.Fatal(err)
	}
	r.seen = r.read(t, topic)
	r.stream(t)
	r.arrive(t, r.insert(t, "a", "b", "a", "b", "a"))
	r.arrive(t, r.insert(t, "c")) // in a new segment, so that the older ones can be cleaned
	wait.Until(t, patience, "the topic is compacted", func(ctx context.Context) error {
		reader, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: cluster.Addrs(), Topics: []string{topic}})
		if err != nil {
			return err
		}
		defer reader.Close()
		if n, err := reader.Written(ctx); err != nil || n == 3 {
			return err
		}
		return fmt.Errorf("it has %v", reader.Records())
	})
	r.audit(t, exitUndecidable, auditCounts{Matching: 3, Undecidable: 3})

	r.plantHole(t, func() {
		r.insert(t, "a", "d")
		r.run(t, `INSERT INTO outbox VALUES (gen_random_uuid(), $1, 'k', 'Changed', '{}')`, r.types[1])
	})
	r.audit(t, exitHuman, auditCounts{Matching: 3, Undecidable: 3, Missing: 3},
		"-topic.creation.enable", "-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", "dead")
	topics, err := kadm.NewClient(kafkatest.NewClient(t, cluster)).ListTopics(t.Context())
	if err != nil || len(topics) != 1 {
		t.Errorf("topics: %v, %v; want only %s", topics.Names(), err, topic)
	}
}

func TestVerifyReportsRowWithInvalidTopicName(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true})
	deadLetters := []string{"-topic.creation.enable", "-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", r.slot + ".dead"}
	r.stream(t, deadLetters...)
	r.run(t, `INSERT INTO outbox VALUES (gen_random_uuid(), 'bad name', 'k', 'Changed', '{}')`)
	r.insert(t, "a")
	r.audit(t, 0, auditCounts{Matching: 1, DeadLettered: 1}, deadLetters...)
	r.audit(t, exitUndecidable, auditCounts{Matching: 1, Undecidable: 1})
}
