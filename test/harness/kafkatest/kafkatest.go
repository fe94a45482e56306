// Package kafkatest gives tests real Apache Kafka brokers and topics, and takes care that nothing of them is left. It
// is a thin layer over kafkaserver.
package kafkatest

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/shared"
)

const (
	topicTimeout = time.Minute
	readTimeout  = 2 * time.Minute
)

var one = shared.Server[*kafkaserver.Cluster, kafkaserver.Config]{
	Name: "Kafka cluster", Timeout: 4 * time.Minute, Fetch: kafkaserver.Prepare,
	Start: kafkaserver.Start, Log: func(c *kafkaserver.Cluster) (log string) {
		for i := range c.Addrs() {
			log += c.LogTail(i, 20) + "\n"
		}
		return log
	},
	// By default, a broker that a busy machine stalls for nine seconds is fenced, and its metadata then lists no broker.
	Config: kafkaserver.Config{Settings: map[string]string{"broker.session.timeout.ms": "60000"}},
}

// M is what testing.M and goleak.TestingM have in common.
type M = shared.M

// WithShared wraps m so that the shared broker is stopped after the tests. It can be combined with pgtest's:
//
//	func TestMain(m *testing.M) { goleak.VerifyTestMain(kafkatest.WithShared(pgtest.WithShared(m))) }
func WithShared(m M) M { return one.StopAfter(m) }

// Shared returns the single broker that all tests of this program share; the first call starts it. Tests must not stop
// or pause it: that is what New is for.
func Shared(t testing.TB) *kafkaserver.Cluster {
	t.Helper()
	return one.Get(t)
}

// New starts a cluster for this test alone. It is removed when the test ends; a failed test gets the end of each
// broker's log.
func New(t testing.TB, config kafkaserver.Config) *kafkaserver.Cluster {
	t.Helper()
	return one.New(t, config)
}

// UniquePrefix returns a text that no other test uses, to begin topic names with, so that tests can share a broker.
func UniquePrefix(testing.TB) string { return "t" + strings.ToLower(rand.Text()[:12]) + "." }

// Topic creates a topic for this test and deletes it when the test ends, if its broker still runs then.
func Topic(t testing.TB, cluster *kafkaserver.Cluster, name string, partitions int32) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), topicTimeout)
	defer cancel()
	if err := cluster.CreateTopic(ctx, name, partitions, 1, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !cluster.Running(0) {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), topicTimeout)
		defer cancel()
		if err := cluster.DeleteTopic(ctx, name); err != nil {
			t.Errorf("clean up: %v", err)
		}
	})
}

// NewClient makes a franz-go client of the cluster that is closed when the test ends.
func NewClient(t testing.TB, cluster *kafkaserver.Cluster) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
	if err != nil {
		t.Fatalf("make a Kafka client: %v", err)
	}
	t.Cleanup(client.Close)
	return client
}

// Read reads topics from their beginning until the records that have come are enough, and returns them as they came. The
// brokers may be real ones or not.
func Read(t testing.TB, brokers []string, enough func([]*kgo.Record) bool, topics ...string) (records []*kgo.Record) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatalf("make a Kafka client: %v", err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), readTimeout)
	defer cancel()
	for !enough(records) {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("read %v: only %d records have come: %v", topics, len(records), fetches.Err())
		}
		records = append(records, fetches.Records()...)
	}
	return records
}

// Count is for Read: so many records are enough.
func Count(n int) func([]*kgo.Record) bool {
	return func(records []*kgo.Record) bool { return len(records) >= n }
}

// Header returns the value of a record's first header of a name, or nothing.
func Header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}
