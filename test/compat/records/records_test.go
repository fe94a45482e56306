package records_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/compat/records"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func produce(t *testing.T, cluster *kfake.Cluster, list ...*kgo.Record) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), list...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestRead(t *testing.T) {
	t.Parallel()
	_, cluster := kafkatest.NewFake(t, 2, []string{"b", "a", "__other", "empty"})
	begin := time.Now()
	produce(t, cluster,
		&kgo.Record{Topic: "b", Key: []byte{}, Value: nil, Timestamp: time.UnixMilli(-1000)},
		&kgo.Record{Topic: "a", Partition: 1, Value: []byte("1"), Headers: []kgo.RecordHeader{{Key: "id", Value: []byte("x")}, {Key: "n"}}},
		&kgo.Record{Topic: "a", Partition: 1, Value: []byte("2")},
		&kgo.Record{Topic: "a", Partition: 0, Value: []byte("3"), Timestamp: time.UnixMilli(1)},
		&kgo.Record{Topic: "__other", Value: []byte("4")},
	)
	keep := func(topic string) bool { return !strings.HasPrefix(topic, "__") }
	got, err := records.Read(t.Context(), cluster.ListenAddrs(), keep, records.Window{From: begin, To: time.Now()})
	if err != nil {
		t.Fatal(err)
	}
	now := records.Timestamp{Clock: true}
	want := []records.Record{
		{Topic: "a", Partition: 0, Value: []byte("3"), Timestamp: records.Timestamp{Milli: 1}},
		{Topic: "a", Partition: 1, Value: []byte("1"), Timestamp: now, Headers: []records.Header{{Key: "id", Value: []byte("x")}, {Key: "n"}}},
		{Topic: "a", Partition: 1, Value: []byte("2"), Timestamp: now},
		{Topic: "b", Partition: 0, Key: []byte{}, Timestamp: records.Timestamp{Milli: -1000}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestDiff(t *testing.T) {
	t.Parallel()
	record := func(value []byte, headers ...records.Header) []records.Record {
		return []records.Record{{Topic: "t", Key: []byte("k"), Value: value, Headers: headers}}
	}
	null, empty := records.Header{Key: "a"}, records.Header{Key: "b", Value: []byte{}}
	tests := []struct {
		name      string
		want, got []records.Record
		differ    bool
	}{
		{"the same", record([]byte("v"), null, empty), record([]byte("v"), null, empty), false},
		{"null and empty", record(nil), record([]byte{}), true},
		{"the order of headers", record(nil, null, empty), record(nil, empty, null), true},
		{"one record too many", record(nil), append(record(nil), record(nil)...), true},
	}
	for _, tt := range tests {
		if diff := records.Diff(tt.want, tt.got); (diff != "") != tt.differ {
			t.Errorf("%s: %q", tt.name, diff)
		}
	}
}
