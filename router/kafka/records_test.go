package kafka_test

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// Each record arrives as it was given: null and empty apart, headers in order
// with duplicates, timestamps forwards and backwards within a batch. One without a
// timestamp has the time at which it was taken.
func TestRecordsArriveAsGiven(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	src := newSource()
	for _, record := range []router.Record{
		{Key: nil, Value: nil, Timestamp: 1000, Headers: []router.Header{{Key: "", Value: []byte("the first header of all, without a name")}}},
		{Key: []byte{}, Value: []byte{}, Timestamp: 0},
		{Key: []byte("k"), Value: nil, Timestamp: 2_000_000_000_000},
		{Key: nil, Value: []byte("v"), Timestamp: 999},
		{Key: []byte{0, 255, 10}, Value: []byte("null"), Timestamp: kafka.MaxTimestamp},
		{Key: []byte("k"), Value: []byte("v"), Timestamp: 1, Headers: []router.Header{
			{Key: "id", Value: []byte("1")}, {Key: "empty", Value: []byte{}}, {Key: "null", Value: nil},
			{Key: "id", Value: []byte("2")}, {Key: "", Value: []byte("no name")}, {Key: "ключ", Value: []byte{0}},
		}},
		{Key: []byte("k"), Value: []byte(strings.Repeat("long", 100_000)), Timestamp: 3},
		{Timestamp: kafka.NoTimestamp},
	} {
		record.Topic, record.Partition = "a", router.ByKey
		src.give(&kafka.Message{Record: record})
	}
	before := time.Now().UnixMilli()
	newRig(t, c.config()).runAll(t, src)
	for i, r := range readAll(t, c, "a") {
		got := router.Record{Topic: r.Topic, Partition: router.ByKey, Key: r.Key, Value: r.Value, Timestamp: r.Timestamp.UnixMilli()}
		for _, h := range r.Headers {
			got.Headers = append(got.Headers, router.Header{Key: h.Key, Value: h.Value})
		}
		if diff := cmp.Diff(src.given[i].Record, got, cmpopts.IgnoreUnexported(router.Record{})); diff != "" {
			t.Errorf("record %d differs: %s", i, diff)
		}
	}
	if at := src.given[7].Timestamp; at < before || at > time.Now().UnixMilli() {
		t.Errorf("timestamp %d is not between %d and now", at, before)
	}
}

// A header's name must not be null, which brokers let pass and consumers choke on.
// Clients read a null name as an empty one, so the bytes themselves are compared.
func TestEmptyHeaderNameIsNotNull(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	var records atomic.Value
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		records.Store(bytes.Clone(req.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records))
		return nil, nil, false
	})
	m := message("a", "k", 1)
	m.Headers = []router.Header{{}}
	newRig(t, c.config()).runAll(t, newSource(m))
	sent := records.Load().([]byte)
	// one header, name of length 0, value of length -1, as zigzag varints
	if want := []byte{2, 0, 1}; !bytes.HasSuffix(sent, want) {
		t.Errorf("the record ends in %v, want %v", sent[max(0, len(sent)-3):], want)
	}
}

// Records arrive in batches of each codec, also those above 1 MiB where max.request.size
// allows them.
func TestCompression(t *testing.T) {
	t.Parallel()
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		t.Run(codec, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			c.create(t, "a", 2, "max.message.bytes", "10000000")
			cfg := c.config()
			cfg.CompressionType, cfg.MaxRequestSize = codec, 8<<20
			all := messages("a", 5000, 10)
			for _, i := range []int{0, 100, 101, 4999} {
				all[i].Value = append(all[i].Value, strings.Repeat("x", 2<<20)...)
			}
			src := newSource(all...)
			newRig(t, cfg).runAll(t, src)
			checkOnce(t, c, "a", src)
			var size int64
			for _, p := range c.PartitionInfos("a") {
				size += p.NumBytes
			}
			if small := size < 4<<20; small != (codec != "none") {
				t.Errorf("the log has %d bytes", size)
			}
		})
	}
}
