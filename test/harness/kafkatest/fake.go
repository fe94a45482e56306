package kafkatest

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
)

// NewFake starts an in-process cluster, whose responses a test can replace (kfake's ControlKey).
// It holds the given topics, each with so many partitions, and returns the addresses of its
// brokers, separated by commas. It has one broker and does not create topics by itself, unless options say otherwise.
// It is closed when the test ends.
func NewFake(t testing.TB, partitions int32, topics []string, options ...kfake.Opt) (bootstrap string, cluster *kfake.Cluster) {
	t.Helper()
	all := []kfake.Opt{kfake.NumBrokers(1)}
	if len(topics) > 0 {
		all = append(all, kfake.SeedTopics(partitions, topics...))
	}
	cluster, err := kfake.NewCluster(append(all, options...)...)
	if err != nil {
		t.Fatalf("start the in-process Kafka cluster: %v", err)
	}
	t.Cleanup(cluster.Close)
	RequireAllAcks(t, cluster)
	return strings.Join(cluster.ListenAddrs(), ","), cluster
}
