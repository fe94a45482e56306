package beginnings_test

import (
	"errors"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

const partitions = 2

// aggregateType selects an event's topic. Deleted rows have their own, so that the kept ones can flow while it is missing.
type aggregateType string

const (
	keptType    aggregateType = "kept"
	deletedType aggregateType = "deleted"
)

func (a aggregateType) topic() string { return "outbox.event." + string(a) }

// kafka is a round's broker. Until it is started, it closes the connection of every request.
type kafka struct {
	t         *testing.T
	cluster   *kfake.Cluster
	bootstrap string
	consumer  *judge.Consumer
	up        atomic.Bool
	hasTopics bool // or they are created on demand
}

var errKafkaDown = errors.New("the broker has not started yet")

func startKafka(t *testing.T, plan beginnings.Plan) *kafka {
	k := &kafka{t: t, hasTopics: plan.Topics != beginnings.ByHand}
	automatic := plan.Topics == beginnings.ByBrokers
	options := []kfake.Opt{
		kfake.DefaultNumPartitions(partitions),
		kfake.BrokerConfigs(map[string]string{"auto.create.topics.enable": strconv.FormatBool(automatic), "default.replication.factor": "1"}),
	}
	if automatic {
		options = append(options, kfake.AllowAutoTopicCreation())
	}
	k.bootstrap, k.cluster = kafkatest.NewFake(t, partitions, nil, options...)
	k.cluster.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		k.cluster.KeepControl()
		return nil, errKafkaDown, !k.up.Load()
	})
	return k
}

func (k *kafka) start() { k.up.Store(true) }

// complete reports whether the broker accepts every event.
func (k *kafka) complete() bool { return k.up.Load() && k.hasTopics }

func (k *kafka) createFirstTopic() { k.createTopic(keptType) }

func (k *kafka) createAllTopics() {
	k.createTopic(deletedType)
	k.hasTopics = true
}

func (k *kafka) createTopic(of aggregateType) {
	if err := k.cluster.CreateTopic(of.topic(), partitions, nil); err != nil {
		k.t.Fatalf("create the topic %s, which only the operator may do in this round: %v", of.topic(), err)
	}
}

// consume returns a read_committed consumer of both topics, which the first call starts.
func (k *kafka) consume() *judge.Consumer {
	if k.consumer != nil {
		return k.consumer
	}
	consumer, err := judge.NewConsumer(judge.ConsumerConfig{Brokers: []string{k.bootstrap}, Topics: []string{keptType.topic(), deletedType.topic()}})
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(consumer.Close)
	k.consumer = consumer
	return consumer
}
