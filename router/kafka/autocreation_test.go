package kafka_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// reportSettings makes the brokers report these settings, after they have responded with each of the failures once.
// With nil, they deny the request instead.
func (c *cluster) reportSettings(settings map[string]string, failures ...*kerr.Error) {
	var requests atomic.Int32
	c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resource := kmsg.NewDescribeConfigsResponseResource()
		for name, value := range settings {
			resource.Configs = append(resource.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value})
		}
		if n := int(requests.Add(1)); n <= len(failures) {
			resource.ErrorCode = failures[n-1].Code
		} else if settings == nil {
			resource.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		}
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = append(resp.Resources, resource)
		return resp, nil, true
	})
}

// forbidAutomaticCreation fails the test if a lookup allows the brokers to create a topic.
func (c *cluster) forbidAutomaticCreation(t *testing.T) {
	c.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if req.(*kmsg.MetadataRequest).AllowAutoTopicCreation {
			t.Error("a lookup allows the brokers to create a topic")
		}
		return nil, nil, false
	})
}

func TestRelayCreatesTheTopicsThatTheBrokersWouldCreate(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		settings   map[string]string
		partitions int // in the relay's options
		want       string
		wantCount  int
	}{
		"Kafka's defaults":      {map[string]string{"auto.create.topics.enable": "true", "num.partitions": "1"}, 0, "3/2", 2},
		"unreadable settings":   {nil, 0, "3/2", 2},
		"configured partitions": {map[string]string{"auto.create.topics.enable": "true", "num.partitions": "7"}, 4, "3/2", 4},
		"brokers' counts above the controller's": {
			map[string]string{"auto.create.topics.enable": "true", "num.partitions": "7", "default.replication.factor": "4"}, 0, "4/2", 7,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.NumBrokers(4), kfake.DefaultNumPartitions(2), kfake.AllowAutoTopicCreation())
			c.reportSettings(test.settings)
			c.forbidAutomaticCreation(t)
			created := c.serve(&service{brokers: 4, defaultReplicas: 1, defaultMinInSync: 1})
			cfg := c.config()
			cfg.TopicCreation.Partitions = test.partitions
			newRig(t, cfg).runAll(t, newSource(message("a", "k", 1)))
			if got, count := created(), len(c.PartitionInfos("a")); got != test.want || count != test.wantCount {
				t.Errorf("the topic is %s with %d partitions, want %s with %d", got, count, test.want, test.wantCount)
			}
		})
	}
}

func TestEventsWaitForTheTopicsThatTheBrokersWouldNotCreate(t *testing.T) {
	t.Parallel()
	off := map[string]string{"auto.create.topics.enable": "false"}
	for name, prepare := range map[string]func(*cluster){
		"automatic creation is off": func(c *cluster) { c.reportSettings(off) },
		"after a transient error":   func(c *cluster) { c.reportSettings(off, kerr.RequestTimedOut) },
		"without ACLs": func(c *cluster) {
			c.reportSettings(nil)
			c.onCreateTopics(func(kmsg.CreateTopicsRequestTopic) int16 { return kerr.TopicAuthorizationFailed.Code })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(3, "a"))
			prepare(c)
			c.forbidAutomaticCreation(t)
			r, src := newRig(t, c.config()), newSource(message("b", "k", 1))
			run := r.start(t, src)
			r.troubled(t, kafka.ReasonNoTopic, "--create --topic b")
			if err := c.CreateTopic("b", 3, nil); err != nil {
				t.Fatal(err)
			}
			run.finish(src)
		})
	}
}

func TestFailedCreationIsNotLeftToTheBrokers(t *testing.T) {
	t.Parallel()
	for _, code := range []*kerr.Error{kerr.InvalidReplicationFactor, kerr.ThrottlingQuotaExceeded, kerr.PolicyViolation} {
		for _, topic := range []string{"a", deadTopic} {
			t.Run(code.Message+" for "+topic, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, kfake.AllowAutoTopicCreation())
				c.forbidAutomaticCreation(t)
				c.Fault(kfake.Fault{Keys: creationKey, Topic: topic, Err: code, Count: -1})
				cfg := c.withDeadLetters()
				cfg.TopicCreation = kafka.TopicCreation{Enable: true}
				r := newRig(t, cfg)
				r.start(t, newSource(message("a", "k", 1)))
				r.troubled(t, code.Message)
				if c.TopicInfo(topic) != nil {
					t.Error("the topic exists")
				}
			})
		}
	}
}

func TestServiceWithoutAnotherWayCreatesTopicsAutomatically(t *testing.T) {
	t.Parallel()
	const warning = "does not support CreateTopics"
	for name, test := range map[string]struct {
		options     []kfake.Opt
		unsupported bool // in the response
		enable      bool
	}{
		"CreateTopics is not listed":  {options: []kfake.Opt{upTo(kmsg.CreateTopics, -1)}, enable: true},
		"CreateTopics is unsupported": {unsupported: true, enable: true},
		"the setting is not reported": {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, append(slices.Clone(test.options), kfake.AllowAutoTopicCreation())...)
			if test.unsupported {
				c.Fault(kfake.Fault{Keys: creationKey, Err: kerr.UnsupportedVersion, Count: -1})
			}
			cfg := c.config()
			cfg.TopicCreation.Enable = test.enable
			r := newRig(t, cfg)
			r.runAll(t, newSource(message("a", "k", 1)))
			if log := r.log.String(); containsAll(log, warning) != test.enable {
				t.Errorf("want the warning only if the options ask the relay to create topics:\n%s", log)
			}
		})
	}
}

func TestCheckReportsACreationThatTheClusterRejects(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.AllowAutoTopicCreation())
	c.reportSettings(map[string]string{"auto.create.topics.enable": "true"})
	c.Fault(kfake.Fault{Keys: creationKey, Topic: "trial", Err: kerr.InvalidReplicationFactor, Count: -1})
	facts, err := kafka.Check(t.Context(), c.config(), kafka.Topics{Trial: "trial"})
	if err != nil || len(facts.Topics) != 1 || !errors.Is(facts.Topics[0].Err, sarama.ErrInvalidReplicationFactor) {
		t.Errorf("got %+v, want the rejection of the trial; error: %v", facts.Topics, err)
	}
}
