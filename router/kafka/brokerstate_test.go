package kafka_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// snapshotMetadata returns a function that responds with the cluster's present metadata.
func snapshotMetadata(t *testing.T, c *cluster) func(kmsg.Request) kmsg.Response {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	snapshot, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	return func(req kmsg.Request) kmsg.Response {
		resp := *snapshot
		resp.Version = req.GetVersion()
		return &resp
	}
}

// A broker that has lost the controller still serves metadata and names itself leader.
func TestLeavesFencedBrokerWithStaleMetadata(t *testing.T) {
	t.Parallel()
	for _, code := range []*kerr.Error{nil, kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.NotLeaderForPartition} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(1, "a"))
			c.move(t, "a", 0, 0)
			stale := snapshotMetadata(t, c)
			c.move(t, "a", 0, 1)
			c.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				switch key := kmsg.Key(req.Key()); {
				case c.CurrentNode() != 0:
				case key == kmsg.Metadata:
					return stale(req), nil, true
				case key == kmsg.Produce && code == nil: // never responds
					return nil, nil, true
				case key == kmsg.Produce:
					return refusal(req, code.Code), nil, true
				}
				return nil, nil, false
			})
			newRig(t, configFor(c.Addrs()[0])).runAll(t, newSource(messages("a", 10, 1)...))
			if n := c.end("a"); n != 10 {
				t.Errorf("the new leader has %d records, want 10", n)
			}
		})
	}
}

func TestIgnoresOlderLeaderEpoch(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(1, "a"))
	c.move(t, "a", 0, 0)
	stale := snapshotMetadata(t, c)
	c.move(t, "a", 0, 1)
	cfg := c.config()
	cfg.MetadataMaxAge = time.Millisecond
	r, src := newRig(t, cfg), newSource(message("a", "k", 0))
	run := r.start(t, src)
	src.await(t, 1)
	var served atomic.Int32
	c.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		served.Add(1)
		return stale(req), nil, true
	})
	eventually(t, "stale metadata", func() bool {
		src.wake()
		return served.Load() > 1
	})
	src.give(message("a", "k", 1))
	run.finish(src)
	if n := r.obs.failed("NOT_LEADER_OR_FOLLOWER"); n != 0 {
		t.Errorf("%d batches went to the former leader", n)
	}
}

func TestBrokerConditionsCauseNoDeadLetters(t *testing.T) {
	t.Parallel()
	// 400 retries outlast the grace period for a topic that has never accepted a record.
	both := []kmsg.Key{kmsg.Produce, kmsg.Metadata}
	for name, fault := range map[string]kfake.Fault{
		"throttled":       {Keys: produceKey, Err: kerr.PolicyViolation, Count: 40},
		"corrupting link": {Keys: produceKey, Err: kerr.CorruptMessage, Count: 40},
		"topic migrating": {Keys: both, Err: kerr.InvalidTopicException, Count: 40},
		"ACL revoked":     {Keys: both, Err: kerr.TopicAuthorizationFailed, Count: 400},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a", deadTopic))
			all := messages("a", 10, 1)
			src := newSource(all[0])
			run := newRig(t, c.withDeadLetters()).start(t, src)
			src.await(t, 1)
			fault.Topic = "a"
			c.Fault(fault)
			src.give(all[1:]...)
			run.finish(src)
			checkDeadLetters(t, c, src)
		})
	}
}

func TestPolicyViolationRejectsNamedRecord(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		return refusal(req, kerr.PolicyViolation.Code, 3), nil, true
	})
	src := newSource(messages("a", 10, 1)...)
	refuses(t, c, false, src, src.given[3], "POLICY_VIOLATION")
}

// Before Kafka 2.4, a compacted topic rejects a null key with CORRUPT_MESSAGE.
func TestOldBrokerRejectsNullKeyAsCorrupt(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"), kfake.MaxVersions(kversion.V2_2_0()))
	c.Fault(kfake.Fault{Keys: produceKey, Err: kerr.CorruptMessage, Count: -1, When: holdsValue("000042")})
	src := newSource(messages("a", 100, 1)...)
	src.given[42].Key = nil
	refuses(t, c, false, src, src.given[42], "CORRUPT_MESSAGE", "cleanup.policy=compact")
}

func TestCheckAcceptsBrokerThatReportsNoAuthorizedOperations(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"), kfake.MaxVersions(kversion.V2_2_0()))
	facts, err := kafka.Check(t.Context(), c.config(), kafka.Topics{Fixed: []string{"a"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := facts.Topics[0].Write; err != nil {
		t.Error(err)
	}
}
