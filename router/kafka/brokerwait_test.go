package kafka_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// incompleteCluster has one running broker, and some sign of more.
type incompleteCluster struct {
	registered      int16 // brokers on which the controller places replicas
	bootstrap       int   // addresses
	offsetsReplicas string
	waiting         string // part of the status during the wait
	fallback        string // the topic after it
}

var incompleteClusters = map[string]incompleteCluster{
	"three bootstrap addresses":   {1, 3, "1", "1 of the 3 brokers", "1/1"},
	"three replicas for offsets":  {1, 1, "3", "1 of the 3 brokers", "1/1"},
	"registered brokers are down": {3, 1, "1", "only one of the cluster's brokers", "3/1"},
}

func (i incompleteCluster) start(t *testing.T, wait time.Duration) (c *cluster, s *service, r *rig, created func() string) {
	t.Helper()
	c, s = newCluster(t), &service{brokers: i.registered, defaultReplicas: 1, defaultMinInSync: 1}
	c.reportSettings(map[string]string{"offsets.topic.replication.factor": i.offsetsReplicas})
	cfg := c.config()
	for len(cfg.BootstrapServers) < i.bootstrap {
		cfg.BootstrapServers = append(cfg.BootstrapServers, newLink(t, c.Addrs()[0]).Addr())
	}
	cfg.TopicCreation.Enable = true
	cfg.SetBrokerWaits(wait)
	return c, s, newRig(t, cfg), c.serve(s)
}

func TestNewTopicWaitsForMissingBrokers(t *testing.T) {
	t.Parallel()
	for name, incomplete := range incompleteClusters {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, s, r, created := incomplete.start(t, time.Hour)
			src := newSource(message("a", "k", 1))
			run := r.start(t, src)
			r.troubled(t, `topic "a"`, incomplete.waiting)
			s.mu.Lock()
			s.brokers = 3
			s.mu.Unlock()
			for range 2 {
				if _, _, err := c.AddNode(-1, 0); err != nil {
					t.Fatal(err)
				}
			}
			run.finish(src)
			if got := created(); got != "3/2" {
				t.Errorf("the topic has replicas and a minimum of %s, want 3/2", got)
			}
		})
	}
}

func TestNewTopicAcceptsRecordsIfBrokersStayMissing(t *testing.T) {
	t.Parallel()
	for name, incomplete := range incompleteClusters {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, _, r, created := incomplete.start(t, 100*time.Millisecond)
			r.runAll(t, newSource(message("a", "k", 1)))
			if got, log := created(), r.log.String(); got != incomplete.fallback || !containsAll(log, "other brokers were missing") {
				t.Errorf("the topic has replicas and a minimum of %s, want %s and a warning:\n%s", got, incomplete.fallback, log)
			}
		})
	}
}

func TestSingleBrokerIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	_, _, r, _ := incompleteCluster{registered: 1, bootstrap: 1, offsetsReplicas: "1"}.start(t, time.Hour)
	r.runAll(t, newSource(message("a", "k", 1)))
	if log := r.log.String(); containsAll(log, `"warn"`) {
		t.Errorf("want no warning:\n%s", log)
	}
}

func TestConfiguredReplicasEndTheWait(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.reportSettings(map[string]string{"offsets.topic.replication.factor": "3"})
	cfg := c.config()
	cfg.TopicCreation = kafka.TopicCreation{Enable: true, ReplicationFactor: 1}
	newRig(t, cfg).runAll(t, newSource(message("a", "k", 1)))
}

func TestReceiptsTopicWaitsForMissingBrokers(t *testing.T) {
	t.Parallel()
	_, _, r, _ := incompleteClusters["three bootstrap addresses"].start(t, time.Hour)
	replay := kafka.Replay{Boundary: func() (uint64, uint64, bool) { return 0, 0, false }}
	ctx, cancel := context.WithCancel(t.Context())
	var run sync.WaitGroup
	run.Go(func() { _ = r.RunTransactional(ctx, newSource(), kafka.Transactions{ID: "relay"}, replay) })
	defer run.Wait()
	defer cancel()
	r.troubled(t, "relay.receipts", "1 of the 3 brokers")
}

// Before Kafka 3.7, such a topic accepts no record. Later brokers require no more in-sync replicas than there are replicas.
func TestTopicWithFewerReplicasThanTheMinimum(t *testing.T) {
	t.Parallel()
	start := func(options ...kfake.Opt) *rig {
		c := newCluster(t, options...)
		c.serve(&service{brokers: 1, defaultReplicas: 1, defaultMinInSync: 2})
		cfg := c.config()
		cfg.TopicCreation = kafka.TopicCreation{Enable: true, ReplicationFactor: 1}
		return newRig(t, cfg)
	}
	start().runAll(t, newSource(message("a", "k", 1)))

	old := start(upTo(kmsg.Produce, 9))
	old.start(t, newSource(message("a", "k", 1)))
	old.troubled(t, `topic "a" is not created`, "would accept no record")
}

func TestStallForTooFewReplicasNamesItsTopic(t *testing.T) {
	t.Parallel()
	for _, code := range []*kerr.Error{kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend} {
		c := newCluster(t, kfake.SeedTopics(3, "a", "b"))
		fault := c.Fault(kfake.Fault{Keys: produceKey, Topic: "b", Err: code, Count: -1})
		newRig(t, c.config()).waits(t, c, fault.Remove, `topic "b"`, code.Message, "--entity-name b --add-config min.insync.replicas=")
	}
}
