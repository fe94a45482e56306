package kafka_test

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The dead-letter topic is made at the start, for records larger than the brokers'
// limit, and without that where the brokers do not allow it.
func TestDeadLetterTopicIsMade(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		refused *kerr.Error
		want    string // max.message.bytes, empty for the brokers'
	}{
		{"with its limit", nil, "103809024"},
		{"limit refused", kerr.InvalidConfig, ""},
		{"limit against a policy", kerr.PolicyViolation, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t, kfake.SeedTopics(1, "a"), kfake.DefaultNumPartitions(6))
			r := newRig(t, cl.withDeadLetters())
			if c.refused != nil {
				cl.onCreateTopics(func(topic kmsg.CreateTopicsRequestTopic) int16 {
					if len(topic.Configs) == 0 {
						return 0
					}
					return c.refused.Code
				})
			}
			src := newSource()
			run := r.start(t, src)
			eventually(t, "the topic is there", func() bool { return len(cl.PartitionInfos(deadTopic)) > 0 })
			run.finish(src)
			got := ""
			if v := cl.TopicInfo(deadTopic).Configs["max.message.bytes"]; v != nil {
				got = *v
			}
			if n := len(cl.PartitionInfos(deadTopic)); n != 1 || got != c.want {
				t.Errorf("%d partitions with max.message.bytes %q, want 1 with %q", n, got, c.want)
			}
		})
	}
}

// A dead-letter topic that cannot be used is told of before the first dead letter needs
// it, and holds up nothing.
func TestUnusableDeadLetterTopicShowsAtOnce(t *testing.T) {
	t.Parallel()
	for _, key := range [][]kmsg.Key{metadataKey, creationKey} {
		t.Run(kmsg.NameForKey(int16(key[0])), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kfake.SeedTopics(1, "a"))
			r := newRig(t, c.withDeadLetters())
			c.Fault(kfake.Fault{Keys: key, Topic: deadTopic, Err: kerr.TopicAuthorizationFailed, Count: -1})
			src := newSource(messages("a", 10, 1)...)
			run := r.start(t, src)
			src.await(t, 10)
			r.troubled(t, `topic "dead"`, "TOPIC_AUTHORIZATION_FAILED")
			run.finish(src)
		})
	}
}

// What the dead-letter topic refuses too ends Run after all, and everything before
// it is acknowledged.
func TestDeadLetterIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	c.create(t, deadTopic, 1, "max.message.bytes", "20000")
	src := newSource(messages("a", 1000, 1)...)
	src.given[100].Topic = "Order Item" // becomes a dead letter
	bad := src.given[300]
	bad.Value = bytes.Repeat([]byte("x"), 2<<20)
	err := newRig(t, c.withDeadLetters()).fails(t, src)
	if !containsAll(err.Error(), `topic "dead"`, "MESSAGE_TOO_LARGE", `id "event-300"`, "LSN 1/12C", `original topic was "a"`, "RECORD_TOO_LARGE", "max.message.bytes") {
		t.Errorf("Run returned %v", err)
	}
	for i, m := range src.given[:301] {
		if acked := src.acked[m] == 1; acked != (m != bad) {
			t.Errorf("message %d of those up to the bad one, 300, is acknowledged: %t", i, acked)
		}
	}
}
