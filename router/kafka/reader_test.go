package kafka_test

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// readerFixture is a topic with one partition and a reader for it.
type readerFixture struct {
	t         *testing.T
	brokers   []string
	partition kafkaread.Partition
	reader    *kafkaread.Reader
}

func newReaderFixture(t *testing.T, brokers []string, topic string, timeout time.Duration) *readerFixture {
	t.Helper()
	reader := kafka.NewReader(kafka.Config{BootstrapServers: brokers, RequestTimeout: timeout})
	t.Cleanup(reader.Close)
	return &readerFixture{t: t, brokers: brokers, partition: kafkaread.Partition{Topic: topic}, reader: reader}
}

func (f *readerFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *readerFixture) client(options ...kgo.Opt) *kgo.Client {
	f.t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(f.brokers...), kgo.DefaultProduceTopic(f.partition.Topic))...)
	f.must(err)
	f.t.Cleanup(client.Close)
	return client
}

func (f *readerFixture) produce(client *kgo.Client, values ...string) {
	f.t.Helper()
	for _, value := range values {
		f.must(client.ProduceSync(f.t.Context(), kgo.StringRecord(value)).FirstErr())
	}
}

// read returns the committed values from an offset to the high watermark, without their padding.
func (f *readerFixture) read(from int64) (values []string, err error) {
	offsets, err := f.reader.Offsets(f.t.Context(), f.partition)
	if err != nil {
		return nil, err
	}
	offsets.Start = from
	err = f.reader.Read(f.t.Context(), f.partition, offsets, func(r kafkaread.Record) error {
		values = append(values, strings.TrimSpace(string(r.Value)))
		return nil
	})
	return values, err
}

func (f *readerFixture) expect(from int64, want ...string) {
	f.t.Helper()
	if got, err := f.read(from); err != nil || !slices.Equal(got, want) {
		f.t.Fatalf("from offset %d: got %q, %v; want %q", from, got, err, want)
	}
}

func TestReaderReturnsOnlyCommittedRecords(t *testing.T) {
	t.Parallel()
	cluster, topic := kafkatest.Shared(t), kafkatest.UniquePrefix(t)+"read"
	kafkatest.Topic(t, cluster, topic, 1)
	f := newReaderFixture(t, cluster.Addrs(), topic, time.Minute)
	plain := f.client()
	txn := f.client(kgo.TransactionalID(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	padding := strings.Repeat(" ", 600<<10) // each transaction spans several fetches

	f.must(txn.BeginTransaction())
	f.produce(txn, "aborted"+padding, "aborted"+padding)
	f.produce(plain, "a")
	f.produce(txn, "aborted"+padding)
	f.must(txn.EndTransaction(t.Context(), kgo.TryAbort))
	f.must(txn.BeginTransaction())
	f.produce(txn, "b", "c"+padding, "d"+padding)

	impatient := newReaderFixture(t, cluster.Addrs(), topic, 3*time.Second)
	if got, err := impatient.read(0); !errors.Is(err, kafkaread.ErrOpenTransaction) || !slices.Equal(got, []string{"a"}) {
		t.Fatalf("with an open transaction: got %q, %v", got, err)
	}
	f.must(txn.EndTransaction(t.Context(), kgo.TryCommit))
	f.expect(0, "a", "b", "c", "d")
	f.expect(3, "b", "c", "d") // starts inside the aborted transaction

	var deleted kadm.Offsets
	deleted.AddOffset(topic, 0, 6, -1)
	_, err := kadm.NewClient(plain).DeleteRecords(t.Context(), deleted)
	f.must(err)
	f.expect(0, "c", "d")

	if _, err := f.reader.Partitions(t.Context(), topic+".absent"); !errors.Is(err, kafkaread.ErrUnknownTopic) {
		t.Errorf("for an absent topic: got %v", err)
	}
}

func TestReaderHandlesFetchResponsesWithoutRecords(t *testing.T) {
	t.Parallel()
	emptied := (&kmsg.RecordBatch{Length: 49, Magic: 2, LastOffsetDelta: 1}).AppendTo(nil)
	binary.BigEndian.PutUint32(emptied[17:], crc32.Checksum(emptied[21:], crc32.MakeTable(crc32.Castagnoli)))
	for name, tc := range map[string]struct {
		first kmsg.FetchResponseTopicPartition
		want  []string
	}{
		"leader change is retried":  {kmsg.FetchResponseTopicPartition{ErrorCode: kerr.NotLeaderForPartition.Code, RecordBatches: []byte{}}, []string{"a", "b", "c"}},
		"empty response is retried": {kmsg.FetchResponseTopicPartition{RecordBatches: []byte{}}, []string{"a", "b", "c"}},
		"emptied batch is skipped":  {kmsg.FetchResponseTopicPartition{RecordBatches: emptied}, []string{"c"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, cluster := kafkatest.NewFake(t, 1, []string{"events"})
			f := newReaderFixture(t, []string{addr}, "events", time.Minute)
			f.produce(f.client(), "a", "b", "c")
			tc.first.HighWatermark, tc.first.LastStableOffset = 3, 3
			cluster.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				topic := kmsg.FetchResponseTopic{Topic: "events", Partitions: []kmsg.FetchResponseTopicPartition{tc.first}}
				return &kmsg.FetchResponse{Version: req.GetVersion(), Topics: []kmsg.FetchResponseTopic{topic}}, nil, true
			})
			f.expect(0, tc.want...)
		})
	}
}
