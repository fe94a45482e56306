package brokers_test

import (
	"regexp"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestClusterThatStartsAndThenShrinks(t *testing.T) {
	needBrokers(t)
	cluster := kafkatest.New(t, kafkaserver.Config{Brokers: 3, Growing: true, Settings: map[string]string{"auto.create.topics.enable": "true"}})

	first := newTopicRig(t, cluster, "starting")
	first.launch("-check").MustEnd(t, 0, "brokers seem to be missing")
	relay := first.startWithEvent()
	relay.AwaitRed(t, proctest.Patience, first.topic, "1 of the 3 brokers")
	if err := cluster.StartBroker(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	relay.AwaitRed(t, proctest.Patience, first.topic, "2 of the 3 brokers")
	if err := cluster.StartBroker(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	first.awaitEvent()
	first.requireShape(first.topic, shape{1, 3, "2"})
	relay.Stop(t)

	for _, broker := range []int{1, 2} {
		if err := cluster.Stop(t.Context(), broker); err != nil {
			t.Fatal(err)
		}
	}
	second := newTopicRig(t, cluster, "shrunken")
	second.launch("-check").MustEnd(t, 0, "can be created (replicas: 3, min.insync.replicas: 1)", "brokers seem to be missing")
	relay = second.startWithEvent()
	second.awaitEvent()
	second.requireShape(second.topic, shape{1, 3, "1"})
	relay.Stop(t)

	// The first topic has kept its minimum of 2.
	relay = first.startWithEvent()
	defer relay.Stop(t)
	reasons := relay.AwaitRed(t, proctest.Patience, "NOT_ENOUGH_REPLICAS", first.topic)
	advice := regexp.MustCompile(`--entity-name (\S+) --add-config (\S+)=N`).FindStringSubmatch(reasons)
	if advice == nil {
		t.Fatalf("no command in: %s", reasons)
	}
	if err := cluster.SetTopicConfig(t.Context(), advice[1], advice[2], "1"); err != nil {
		t.Fatal(err)
	}
	kafkatest.Read(t, cluster.Addrs(), kafkatest.Count(2), first.topic)
}

// Kafka 3.6 accepts no record for such a topic. Later releases lower the minimum to the number of replicas.
func TestFewerReplicasThanTheClustersMinimum(t *testing.T) {
	needBrokers(t)
	for version, accepts := range map[string]bool{"3.6.1": false, "3.9.1": true} {
		t.Run(version, func(t *testing.T) {
			cluster := kafkatest.New(t, kafkaserver.Config{Version: version, Settings: map[string]string{"min.insync.replicas": "2"}})
			r := newTopicRig(t, cluster, "events", "-topic.creation.enable", "-topic.creation.default.replication.factor=1")
			r.launch("-check").MustEnd(t, 2, "min.insync.replicas 2 is more than")
			relay := r.startWithEvent()
			defer relay.Stop(t)
			if !accepts {
				relay.AwaitRed(t, proctest.Patience, "would accept no record", "create the topic with a lower minimum")
				r.requireMissing()
				if err := cluster.CreateTopic(t.Context(), r.topic, 1, 1, map[string]string{"min.insync.replicas": "1"}); err != nil {
					t.Fatal(err)
				}
			}
			r.awaitEvent()
		})
	}
}
