package kafka_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// A redrive lists the ends while it holds a lock, so a distant cluster must not cost it a round trip for each partition.
func TestEndsNeedOneRequestForEachLeader(t *testing.T) {
	t.Parallel()
	const topic, brokers, partitions = "dead", 3, 64
	bootstrap, cluster := kafkatest.NewFake(t, partitions, []string{topic}, kfake.NumBrokers(brokers))
	f := newReaderFixture(t, strings.Split(bootstrap, ","), topic, time.Minute)
	want := make([]int64, partitions)
	var records []*kgo.Record
	for id := range int32(partitions) {
		want[id] = int64(id)
		for range id {
			records = append(records, &kgo.Record{Partition: id})
		}
	}
	f.must(f.client(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), records...).FirstErr())
	var requests atomic.Int32
	cluster.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		return nil, nil, false
	})

	got, err := kafkaread.TopicReader{Reader: f.reader}.Ends(t.Context(), topic)
	f.must(err)
	if !slices.Equal(got, want) {
		t.Errorf("the ends are %v, want %v", got, want)
	}
	if n := requests.Load(); n == 0 || n > brokers {
		t.Errorf("%d requests for %d brokers", n, brokers)
	}
}
