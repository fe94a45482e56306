package health

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
)

func TestLabelCardinalityIsBounded(t *testing.T) {
	t.Parallel()
	reg := prometheus.NewRegistry()
	m := NewMetrics(reg, "s", 3)
	waiting := map[queue.Group]queue.Waiting{{Topic: ""}: {Records: 1}, {Topic: "\xff"}: {Records: 1}}
	for i := range 5000 {
		topic := fmt.Sprintf("topic-%d", i)
		waiting[queue.Group{Topic: topic, AggregateType: m.AggregateType(fmt.Sprint("type-", i), topic)}] = queue.Waiting{Records: 1}
		m.Acked(topic, 1, 10)
		m.Sent(topic)
		m.Failed(topic)
	}
	topics, groups := m.labels.summarize(waiting)
	if want := (Topic{Events: 4997, Waiting: 4999, LastAck: topics[otherLabel].LastAck}); want.LastAck.IsZero() ||
		len(topics) != 4 || len(groups) != 4 || topics[otherLabel] != want {
		t.Errorf("topics %v, groups %v; want 4 each, and %v for the rest", topics, groups, want)
	}
	for _, name := range []string{"events_total", "topic_attempts_total", "topic_failures_total"} {
		if n, err := testutil.GatherAndCount(reg, metricPrefix+name); err != nil || n != 4 {
			t.Errorf("%s has %d series, want 4: %v", name, n, err)
		}
	}
}

func TestIdleAggregateTypesAreExportedAsZero(t *testing.T) {
	t.Parallel()
	m := NewMetrics(prometheus.NewRegistry(), "s", DefaultMaxTopics)
	for _, name := range []string{"Order", "Payment", "\x1b[31m", "\xff"} {
		m.AggregateType(name, "events")
	}
	orders := queue.Group{Topic: "events", AggregateType: "Order"}
	_, got := m.labels.summarize(map[queue.Group]queue.Waiting{orders: {Records: 2}})
	want := map[queue.Group]queue.Waiting{orders: {Records: 2}, {Topic: "events", AggregateType: "Payment"}: {}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestStalledTopicBeyondTheLimitHasItsOwnEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := NewMetrics(prometheus.NewRegistry(), "s", 1)
		m.Acked("first", 1, 10)
		waiting := map[queue.Group]queue.Waiting{{Topic: "missing"}: {Records: 3}, {Topic: "draining"}: {Records: 4}}
		m.labels.summarize(waiting)
		<-time.After(retryGrace + time.Second)
		m.Acked("draining", 1, 10)
		if topics, _ := m.labels.summarize(waiting); len(topics) != 3 || topics["missing"].Waiting != 3 || topics[otherLabel].Waiting != 4 {
			t.Errorf("the topics are %v", topics)
		}
	})
}
