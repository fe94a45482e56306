package brokers_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func needBrokers(t *testing.T) {
	t.Helper()
	if os.Getenv(envEnable) == "" {
		t.Skip("runs only with make brokers")
	}
}

// topicRig is an outbox whose events go to a topic that does not exist yet.
type topicRig struct {
	t       *testing.T
	cluster *kafkaserver.Cluster
	db      *pgtest.DB
	topic   string
	options []string
}

func newTopicRig(t *testing.T, cluster *kafkaserver.Cluster, topic string, options ...string) *topicRig {
	t.Helper()
	db := pgtest.NewDB(t)
	r := &topicRig{t: t, cluster: cluster, db: db, topic: topic, options: slices.Concat([]string{
		"-database.url", db.DSN, "-slot.name", db.Name, "-bootstrap.servers", cluster.Bootstrap(), "-route.topic.replacement", topic,
	}, options)}
	r.launch("-setup").MustEnd(t, 0)
	return r
}

func (r *topicRig) launch(args ...string) *proctest.Relay {
	r.t.Helper()
	return proctest.Launch(r.t, procs.Config{Args: slices.Concat(r.options, args)})
}

// startWithEvent starts a relay, and commits one event.
func (r *topicRig) startWithEvent(args ...string) *proctest.Relay {
	r.t.Helper()
	relay := r.launch(args...).Streaming(r.t)
	r.db.Exec(r.t, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload) VALUES ('Order', '7', 'Placed', '{}')`)
	return relay
}

func (r *topicRig) awaitEvent() {
	r.t.Helper()
	r.describe(r.topic) // a consumer that starts before the topic exists would notice it late
	kafkatest.Read(r.t, r.cluster.Addrs(), kafkatest.Count(1), r.topic)
}

// shape is what a topic was created with.
type shape struct {
	partitions int
	replicas   int
	minInSync  string
}

// describe waits until a topic exists.
func (r *topicRig) describe(topic string) (found shape) {
	r.t.Helper()
	admin := kadm.NewClient(kafkatest.NewClient(r.t, r.cluster))
	wait.Until(r.t, proctest.Patience, "the topic "+topic+" exists", func(ctx context.Context) error {
		topics, err := admin.ListTopics(ctx)
		if err != nil {
			return err
		}
		configs, err := admin.DescribeTopicConfigs(ctx, topic)
		if err != nil {
			return err
		}
		for _, setting := range configs[0].Configs {
			if partitions := topics[topic].Partitions; setting.Key == "min.insync.replicas" && len(partitions) > 0 {
				found = shape{len(partitions), partitions.NumReplicas(), setting.MaybeValue()}
				return nil
			}
		}
		return fmt.Errorf("it is not described: %v", configs[0].Err)
	})
	return found
}

func (r *topicRig) requireShape(topic string, want shape) {
	r.t.Helper()
	if got := r.describe(topic); got != want {
		r.t.Errorf("topic %s is %+v, want %+v", topic, got, want)
	}
}

func (r *topicRig) requireMissing() {
	r.t.Helper()
	topics, err := kadm.NewClient(kafkatest.NewClient(r.t, r.cluster)).ListTopics(r.t.Context())
	if err != nil || topics.Has(r.topic) {
		r.t.Fatalf("topic %s exists, or the topics cannot be listed: %v", r.topic, err)
	}
}
