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
	mu sync.Mutex // guards the fields while it serves

	brokers          int16
	defaultReplicas  int16
	defaultMinInSync int
	hidesDefaults    bool // as from a principal without DescribeConfigs
	lacksMinimum     bool // as a service that has no min.insync.replicas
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
	case s.hidesDefaults:
		verdict.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
	case s.lacksMinimum:
		verdict.ReplicationFactor = replicas
	default:
		verdict.ReplicationFactor = replicas
		verdict.Configs = []kmsg.CreateTopicsResponseTopicConfig{{Name: "min.insync.replicas", Value: &minInSync}}
	}
	return verdict, fmt.Sprintf("%d/%s", replicas, minInSync)
}

// serve lets s answer CreateTopics. The returned function gives the replicas and the minimum of the last topic created.
func (c *cluster) serve(s *service) (created func() string) {
	var last string
	c.ControlKey(int16(kmsg.CreateTopics), func(generic kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		s.mu.Lock()
		defer s.mu.Unlock()
		req := generic.(*kmsg.CreateTopicsRequest)
		verdict, durability := s.create(req)
		if verdict.ErrorCode == 0 && !req.ValidateOnly {
			last = durability
			req.Topics[0].ReplicationFactor = 1 // the fake would reject replicas on brokers that are down
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = append(resp.Topics, verdict)
		return resp, nil, true
	})
	return func() string {
		s.mu.Lock()
		defer s.mu.Unlock()
		return last
	}
}

func TestReplicasOfNewTopics(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		service       *service
		want, warning string
	}{
		"Kafka's defaults":    {&service{brokers: 5, defaultReplicas: 1, defaultMinInSync: 1}, "3/2", ""},
		"two brokers":         {&service{brokers: 2, defaultReplicas: 1, defaultMinInSync: 1}, "2/1", ""},
		"one broker":          {&service{brokers: 1, defaultReplicas: 1, defaultMinInSync: 1}, "1/1", ""},
		"only no minimum":     {&service{brokers: 3, defaultReplicas: 3, defaultMinInSync: 1}, "3/2", ""},
		"higher defaults":     {&service{brokers: 5, defaultReplicas: 5, defaultMinInSync: 3}, "5/3", ""},
		"a trial times out":   {&service{brokers: 5, defaultReplicas: 5, defaultMinInSync: 3, failingTrials: 1}, "5/3", ""},
		"unreadable defaults": {&service{brokers: 3, defaultReplicas: 1, defaultMinInSync: 1, hidesDefaults: true}, "3/2", "without DescribeConfigs"},
		"no such setting":     {&service{brokers: 3, defaultReplicas: 3, lacksMinimum: true, rejectsSettings: true}, "3/0", ""},
		"settings rejected":   {&service{brokers: 3, defaultReplicas: 1, defaultMinInSync: 1, rejectsSettings: true}, "3/1", "min.insync.replicas=2"},
		"replicas rejected":   {&service{brokers: 3, defaultReplicas: 1, defaultMinInSync: 1, rejectsReplicas: true}, "1/1", "replication.factor=3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.NumBrokers(int(test.service.brokers)))
			c.reportSettings(nil)
			created := c.serve(test.service)
			cfg := c.config()
			cfg.TopicCreation.Enable = true
			r := newRig(t, cfg)
			r.runAll(t, newSource(message("a", "k", 1)))
			if got := created(); got != test.want {
				t.Errorf("the topic has replicas and a minimum of %s, want %s", got, test.want)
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
