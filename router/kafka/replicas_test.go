package kafka_test

import (
	"fmt"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// storedDurability returns a topic's replication factor and min.insync.replicas, as "3/2".
func storedDurability(t *testing.T, c *kafkaserver.Cluster, topic string) (found string) {
	t.Helper()
	admin := kadm.NewClient(kafkatest.NewClient(t, c))
	eventually(t, "the topic "+topic, func() bool {
		topics, err := admin.ListTopics(t.Context(), topic)
		if err != nil || topics.Error() != nil {
			return false
		}
		configs, err := admin.DescribeTopicConfigs(t.Context(), topic)
		if err != nil {
			return false
		}
		for _, setting := range configs[0].Configs {
			if setting.Key == "min.insync.replicas" {
				found = fmt.Sprintf("%d/%s", topics[topic].Partitions.NumReplicas(), setting.MaybeValue())
			}
		}
		return found != ""
	})
	return found
}

func TestRealKafkaGetsReplicatedTopics(t *testing.T) {
	needKafka(t)
	t.Parallel()
	c := kafkatest.New(t, kafkaserver.Config{Brokers: 3})
	for configured, want := range map[int]string{0: "3/2", 3: "3/2", 2: "2/1", -1: "1/1"} {
		events := fmt.Sprint("events", configured)
		cfg, txn := realConfig(c), kafka.Transactions{ID: events}
		cfg.TopicCreation = kafka.TopicCreation{Enable: true, ReplicationFactor: configured}
		cfg.DeadLetters = kafka.DeadLetters{Topic: events + ".dead", ReplicationFactor: configured}
		facts, err := kafka.Check(t.Context(), cfg, kafka.Topics{Trial: events})
		if err != nil || facts.Trial == nil || fmt.Sprintf("%d/%d", facts.Trial.Replicas, facts.Trial.MinInSync) != want {
			t.Errorf("count %d: the check predicts %+v, want %s; error: %v", configured, facts.Trial, want, err)
		}

		newRig(t, cfg).runAll(t, newSource(message(events, "k", 1), message("invalid name", "k", 2)))
		src := newSource()
		src.close()
		if err := newRig(t, cfg).RunTransactional(t.Context(), src, txn, kafka.Replay{Boundary: func() (uint64, uint64, bool) { return 0, 0, false }}); err != nil {
			t.Fatal(err)
		}
		for _, topic := range []string{events, cfg.DeadLetters.Topic, txn.ReceiptsTopic()} {
			if got := storedDurability(t, c, topic); got != want {
				t.Errorf("count %d: topic %s has replicas and a minimum of %s, want %s", configured, topic, got, want)
			}
		}
	}
}

// service answers CreateTopics as a cluster with these defaults and rules would.
type service struct {
	brokers          int16
	defaultReplicas  int16
	defaultMinInSync int
	hidesDefaults    bool // as from a principal without DescribeConfigs
	rejectsReplicas  bool
	rejectsSettings  bool
	failingTrials    int
}

// create returns the response, and the replicas and the minimum that the topic would get, as "3/2".
func (s *service) create(req *kmsg.CreateTopicsRequest) (kmsg.CreateTopicsResponseTopic, string) {
	topic, verdict := req.Topics[0], kmsg.NewCreateTopicsResponseTopic()
	verdict.Topic = topic.Topic
	replicas, minInSync := topic.ReplicationFactor, strconv.Itoa(s.defaultMinInSync)
	if replicas == -1 {
		replicas = s.defaultReplicas
	}
	for _, setting := range topic.Configs {
		minInSync = *setting.Value // an event topic has no other setting
	}
	switch {
	case req.ValidateOnly && s.failingTrials > 0:
		s.failingTrials--
		verdict.ErrorCode = kerr.RequestTimedOut.Code
	case replicas > s.brokers:
		verdict.ErrorCode = kerr.InvalidReplicationFactor.Code
	case s.rejectsReplicas && replicas != s.defaultReplicas, s.rejectsSettings && len(topic.Configs) > 0:
		verdict.ErrorCode = kerr.PolicyViolation.Code
	case !s.hidesDefaults:
		verdict.ReplicationFactor = replicas
		verdict.Configs = []kmsg.CreateTopicsResponseTopicConfig{{Name: "min.insync.replicas", Value: &minInSync}}
	}
	return verdict, fmt.Sprintf("%d/%s", replicas, minInSync)
}

func TestReplicasOfNewTopics(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		service       service
		want, warning string
	}{
		"Kafka's defaults":   {service{brokers: 5, defaultReplicas: 1, defaultMinInSync: 1}, "3/2", ""},
		"two brokers":        {service{brokers: 2, defaultReplicas: 1, defaultMinInSync: 1}, "2/1", ""},
		"one broker":         {service{brokers: 1, defaultReplicas: 1, defaultMinInSync: 1}, "1/1", ""},
		"only no minimum":    {service{brokers: 3, defaultReplicas: 3, defaultMinInSync: 1}, "3/2", ""},
		"higher defaults":    {service{brokers: 5, defaultReplicas: 5, defaultMinInSync: 3}, "5/3", ""},
		"a trial times out":  {service{brokers: 5, defaultReplicas: 5, defaultMinInSync: 3, failingTrials: 1}, "5/3", ""},
		"unreadable minimum": {service{brokers: 5, defaultReplicas: 5, defaultMinInSync: 3, hidesDefaults: true}, "3/3", "without DescribeConfigs"},
		"settings rejected":  {service{brokers: 3, defaultReplicas: 1, defaultMinInSync: 1, rejectsSettings: true}, "3/1", "min.insync.replicas=2"},
		"replicas rejected":  {service{brokers: 3, defaultReplicas: 1, defaultMinInSync: 1, rejectsReplicas: true}, "1/1", "replication.factor=3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.NumBrokers(int(test.service.brokers)))
			c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
				resp.Resources = []kmsg.DescribeConfigsResponseResource{{ErrorCode: kerr.ClusterAuthorizationFailed.Code}}
				return resp, nil, true
			})
			var mu sync.Mutex
			var created string
			c.ControlKey(int16(kmsg.CreateTopics), func(generic kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				mu.Lock()
				defer mu.Unlock()
				req := generic.(*kmsg.CreateTopicsRequest)
				verdict, durability := test.service.create(req)
				if verdict.ErrorCode == 0 && !req.ValidateOnly {
					created = durability
					return nil, nil, false
				}
				resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
				resp.Topics = append(resp.Topics, verdict)
				return resp, nil, true
			})
			cfg := c.config()
			cfg.TopicCreation.Enable = true
			r := newRig(t, cfg)
			r.runAll(t, newSource(message("a", "k", 1)))
			mu.Lock()
			defer mu.Unlock()
			if created != test.want {
				t.Errorf("the topic has replicas and a minimum of %s, want %s", created, test.want)
			}
			if log := r.log.String(); !containsAll(log, test.warning) || containsAll(log, "new topic") != (test.warning != "") {
				t.Errorf("want the warning %q in the log:\n%s", test.warning, log)
			}
		})
	}
}

// With ZooKeeper, only running brokers get replicas. The relay must wait for them, as the cluster's default asks.
func TestTopicWaitsForTheBrokersOfTheDefaultReplicas(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(2))
	c.onCreateTopics(func(topic kmsg.CreateTopicsRequestTopic) int16 {
		if topic.ReplicationFactor == -1 {
			return kerr.InvalidReplicationFactor.Code
		}
		return 0
	})
	cfg := c.config()
	cfg.TopicCreation.Enable = true
	r := newRig(t, cfg)
	r.start(t, newSource(message("a", "k", 1)))
	r.troubled(t, "INVALID_REPLICATION_FACTOR")
}
