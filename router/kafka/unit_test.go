package kafka

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/router"
)

// MaxTimestamp is for the tests that see a Producer from outside.
const MaxTimestamp = maxTimestamp

// The expected sizes are DefaultRecord.recordSizeUpperBound of Kafka's Java client,
// worked out by hand.
func TestRecordSize(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		record router.Record
		want   int
	}{
		{"all null", router.Record{}, 21 + 1 + 1 + 1},
		{"empty is as short as null", router.Record{Key: []byte{}, Value: []byte{}}, 21 + 1 + 1 + 1},
		{"63 bytes need one byte of length", router.Record{Value: make([]byte, 63)}, 21 + 1 + 1 + 63 + 1},
		{"64 bytes need two", router.Record{Value: make([]byte, 64)}, 21 + 1 + 2 + 64 + 1},
		{"8192 bytes need three", router.Record{Value: make([]byte, 8192)}, 21 + 1 + 3 + 8192 + 1},
		{
			"headers", router.Record{Key: []byte("k"), Headers: []router.Header{{Key: "id", Value: []byte("abc")}, {Key: "n"}}},
			21 + 2 + 1 + 1 + (3 + 4) + (2 + 1),
		},
	} {
		if got := RecordSize(&c.record); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

// build routes messages to six partitions, builds one request of them, as Run's goroutine does,
// and takes it as answered. It returns how many records the request held.
func build(s *session, n *node, messages []*Message) int {
	now := time.Time{}
	for _, m := range messages {
		s.accept(m, now)
	}
	r := s.fillRequest(n, now)
	n.conn.encoder.build(&s.cfg, r)
	n.conn.encoder.release()
	for _, sent := range r.parts {
		sent.partition.inFlight--
		sent.partition.retire(now)
	}
	return r.records
}

func newBuilder() (*session, *node) {
	n := &node{id: 1, addr: "127.0.0.1:1", conn: new(conn)}
	p := &Producer{cfg: Config{}.withDefaults(), log: zerolog.Nop(), nodes: []*node{n}}
	s := &session{Producer: p, topics: map[string]*topic{}, batchCap: p.requestCap() - batchOverhead}
	t := s.topicOf("a")
	t.usable = true
	for id := range int32(6) {
		t.partitions = append(t.partitions, &partition{topic: t, id: id, leader: n})
	}
	return s, n
}

func someMessages(n int) []*Message {
	all := make([]*Message, n)
	for i := range all {
		headers := []router.Header{{Key: "id", Value: []byte("3f333df6-90a4-4fda-8dd3-9485d27cee36")}}
		all[i] = &Message{Record: router.Record{Topic: "a", Partition: router.ByKey, Key: fmt.Appendf(nil, "key-%d", i%60), Value: make([]byte, 100), Headers: headers}}
	}
	return all
}

// A record costs no allocation of ours from Take until it is handed to sarama:
// what a request costs does not grow with its records.
func TestBuildingAllocatesNothingForRecords(t *testing.T) {
	s, n := newBuilder()
	few, many := someMessages(60), someMessages(3000)
	build(s, n, many) // the slabs grow once
	allocations := func(all []*Message) float64 {
		return testing.AllocsPerRun(20, func() {
			if records := build(s, n, all); records != len(all) {
				t.Fatalf("the request holds %d records, want %d", records, len(all))
			}
		})
	}
	if a, z := allocations(few), allocations(many); a != z {
		t.Errorf("a request of 60 records takes %v allocations, one of 3000 takes %v", a, z)
	}
}

// BenchmarkBuild is what a record costs us, without sarama and the broker.
func BenchmarkBuild(b *testing.B) {
	s, n := newBuilder()
	all := someMessages(1000)
	b.ReportAllocs()
	for b.Loop() {
		build(s, n, all)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(all)), "ns/record")
}

// The hashes are those of Kafka's own UtilsTest.testMurmur2.
func TestMurmur2(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]int32{
		"21":                         -973932308,
		"foobar":                     -790332482,
		"a-little-bit-long-string":   -985981536,
		"a-little-bit-longer-string": -1486304829,
		"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8": -58897971,
		"abc": 479470107,
	} {
		if got := int32(murmur2([]byte(key))); got != want {
			t.Errorf("murmur2(%q) = %d, want %d", key, got, want)
		}
	}
}

// Where Java's producer puts these keys among 3, 6 and 12 partitions.
func TestPartitionOf(t *testing.T) {
	t.Parallel()
	for key, want := range map[string][3]int32{
		"":                                     {0, 3, 9},
		"1":                                    {0, 3, 3},
		"42":                                   {1, 4, 4},
		"order-1":                              {1, 4, 10},
		"order-2":                              {0, 3, 3},
		"aggregate-123":                        {1, 1, 1},
		"ключ":                                 {2, 2, 8},
		"3f333df6-90a4-4fda-8dd3-9485d27cee36": {0, 0, 0},
	} {
		if got := [3]int32{partitionOf([]byte(key), 3), partitionOf([]byte(key), 6), partitionOf([]byte(key), 12)}; got != want {
			t.Errorf("%q: got %v, want %v", key, got, want)
		}
	}
}

func TestEventHubsDefaultsStayWithinItsLimits(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{"shop.servicebus.windows.net:9093": true, "kafka.example:9093": false} {
		cfg := Config{BootstrapServers: []string{addr}}.withDefaults()
		if (cfg.MaxRequestSize < 1_046_528) != want || (cfg.MaxIdle < 240*time.Second) != want {
			t.Errorf("%s: max.request.size is %d and connections.max.idle.ms is %v", addr, cfg.MaxRequestSize, cfg.MaxIdle)
		}
	}
}

// sarama wraps the code in this way when a broker rejects a re-authentication with a message of its own.
func TestRejectedReauthenticationCountsAsAuthentication(t *testing.T) {
	t.Parallel()
	err := sarama.Wrap(sarama.ErrSASLAuthenticationFailed, errors.New("invalid credentials"))
	if reason := reasonOf(fmt.Errorf("produce: %w", err)); reason != "authentication" {
		t.Errorf("counted as %s", reason)
	}
}
