package queue

import (
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

var defaultLimits = Limits{Records: 65536, Bytes: 8 << 20}

func readable(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

func take(q *Queue, n int) []*kafka.Message { return q.Take(make([]*kafka.Message, 0, n)) }

// fill adds up to n records to the open transaction, and returns how many fit.
func fill(w *Writer, topic string, size, n int) (added int) {
	event := Event{Record: &router.Record{Topic: topic, Value: make([]byte, size)}, Row: 1}
	for added < n && w.TryAdd(event) {
		added++
	}
	w.Flush()
	return added
}

// begun returns a queue at position 100 with an open transaction.
func begun(limits Limits) (*Queue, *Writer) {
	q, w := New(Config{Limits: limits, Start: 100})
	w.Begin(Transaction{})
	return q, w
}

func allocatedBytes(q *Queue) (total int) {
	for _, e := range q.entries {
		total += entryOverhead + cap(e.buffer)
	}
	return total
}

func TestRecordsAreCopied(t *testing.T) {
	t.Parallel()
	record := func() *router.Record {
		headers := []router.Header{{Key: "id", Value: []byte("1")}, {Key: "null"}, {Key: "empty", Value: []byte{}}}
		return &router.Record{Topic: "t", Partition: router.ByKey, Key: []byte("key"), Value: []byte{}, Timestamp: 5, ClockTimestamp: true, Headers: headers}
	}
	q, w := begun(defaultLimits)
	reused := record()
	w.TryAdd(Event{Record: reused, Row: 3})
	reused.Key[0], reused.Headers[0].Value[0] = 'X', 'X'
	w.Flush()
	if got := take(q, 1)[0]; !reflect.DeepEqual(&got.Record, record()) || got.Row != 0 {
		t.Errorf("got %+v, want the original record, marked as a snapshot row", got)
	}
}

func TestKeepaliveNeverPassesUnacknowledgedRecord(t *testing.T) {
	t.Parallel()
	q, w := New(Config{Limits: defaultLimits, Start: 100})
	w.Advance(150)
	w.Begin(Transaction{})
	fill(w, "t", 1, 1)
	w.Commit(200)
	w.Advance(900)
	if q.Confirmed() != 150 || q.Received() != 900 {
		t.Errorf("confirmed %d and received %d, want 150 and 900", q.Confirmed(), q.Received())
	}
	q.Acked(take(q, 1))
	if got := q.Confirmed(); got != 900 {
		t.Errorf("confirmed %d after the acknowledgement, want 900", got)
	}
}

func TestRecordLimitIsExact(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{1, 2, 10, 255, 256, 257, 1000} {
		q, w := begun(Limits{Records: limit, Bytes: 8 << 20})
		if got := fill(w, "t", 1, 2000); got != limit || !q.Stats().Full {
			t.Errorf("limit %d admitted %d records", limit, got)
		}
		q.Acked(take(q, 1))
		if !readable(w.Room()) || fill(w, "t", 1, 2000) != 1 {
			t.Errorf("limit %d: one acknowledgement did not make room for exactly one record", limit)
		}
	}
}

func TestOversizedRecordPassesAlone(t *testing.T) {
	t.Parallel()
	q, w := begun(Limits{Records: 10, Bytes: 1 << 20})
	if got := fill(w, "t", 2<<20, 1) + 10*fill(w, "t", 1, 1); got != 1 {
		t.Fatalf("want only the oversized record in the queue, have %+v", q.Stats())
	}
	q.Acked(take(q, 1))
	if got := allocatedBytes(q); got != 0 {
		t.Errorf("%d bytes are still allocated", got)
	}
}

func TestBlockedTopicUsesOnlyItsOwnMemory(t *testing.T) {
	t.Parallel()
	const limit, size = 1 << 20, 2048
	q, w := begun(Limits{Records: 65536, Bytes: limit})
	blocked := 0
	for ; fill(w, "blocked", size, 1) == 1; blocked++ {
		take(q, 1)
		fill(w, "healthy", size/2, 300)
		q.Acked(take(q, 300))
	}
	if want := limit / (size + entryOverhead); blocked != want {
		t.Errorf("the queue is full with %d blocked records, want %d", blocked, want)
	}
	if got := allocatedBytes(q); got > limit*5/4 {
		t.Errorf("%d bytes are allocated for a limit of %d", got, limit)
	}
}

func TestStatsByTopic(t *testing.T) {
	t.Parallel()
	q, w := New(Config{Limits: defaultLimits})
	first, second := time.Unix(1, 0), time.Unix(2, 0)
	for _, committed := range []time.Time{first, second} {
		w.Begin(Transaction{Committed: committed})
		fill(w, "a", 1, 1)
		fill(w, "b", 1, 1)
		w.Commit(10)
	}
	q.Acked(take(q, 1))
	want := map[Group]Waiting{{Topic: "a"}: {1, second}, {Topic: "b"}: {2, first}}
	if got := q.Stats(); !maps.Equal(got.Groups, want) || got.Waiting != (Waiting{3, first}) {
		t.Errorf("got %+v, want %v", got, want)
	}
}

func TestCommitAloneMovesBoundaryAndWakesProducer(t *testing.T) {
	t.Parallel()
	q, w := begun(defaultLimits)
	fill(w, "t", 1, 3)
	if complete, published, full := q.Boundary(); complete != 0 || published != 3 || full || !readable(q.Ready()) {
		t.Errorf("open transaction: boundary is %d, %d, %t", complete, published, full)
	}
	w.Commit(200)
	w.Flush()
	if complete, _, _ := q.Boundary(); complete != 3 || !readable(q.Ready()) {
		t.Errorf("committed transaction: %d records are complete, want 3 and a wake-up", complete)
	}
}

// Records of random sizes are taken in random portions and acknowledged in random order.
func TestRandomTrafficKeepsOrderMemoryAndPosition(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		limits := Limits{Records: 1 + rng.IntN(600), Bytes: 256 << 10}
		q, w := New(Config{Limits: limits, Start: 1})
		var inFlight []*kafka.Message
		var added, taken int
		produce := func() {
			for _, m := range take(q, 1+rng.IntN(300)) {
				if taken++; m.Row != taken {
					t.Fatalf("seed %d: got record %d, want %d", seed, m.Row, taken)
				}
				inFlight = append(inFlight, m)
			}
			rng.Shuffle(len(inFlight), func(i, j int) { inFlight[i], inFlight[j] = inFlight[j], inFlight[i] })
			n := rng.IntN(len(inFlight) + 1)
			q.Acked(inFlight[:n])
			inFlight = inFlight[n:]
			for _, m := range inFlight {
				if q.Confirmed() >= m.LSN || string(m.Key) != strconv.Itoa(m.Row) {
					t.Fatalf("seed %d: record %d at %d has key %s; confirmed %d", seed, m.Row, m.LSN, m.Key, q.Confirmed())
				}
			}
			if stats := q.Stats(); stats.Records > limits.Records || stats.Bytes > limits.Bytes || allocatedBytes(q) > limits.Bytes*5/4 {
				t.Fatalf("seed %d: %+v and %d allocated bytes exceed %+v", seed, stats, allocatedBytes(q), limits)
			}
		}
		var scraping sync.WaitGroup // for the race detector
		for end := uint64(2); end <= 100; end++ {
			scraping.Go(func() { q.Stats() })
			w.Begin(Transaction{Position: end, Committed: time.Unix(1, 0)})
			for range rng.IntN(80) - 20 {
				added++
				record := router.Record{Key: []byte(strconv.Itoa(added)), Value: make([]byte, rng.IntN(1<<rng.IntN(14)))}
				for !w.TryAdd(Event{Record: &record, Row: added}) {
					produce()
				}
			}
			w.Commit(end)
		}
		for w.Close(); !readable(q.Drained()); {
			produce()
		}
		scraping.Wait()
		if taken != added || q.Confirmed() != 100 || !q.Closed() {
			t.Errorf("seed %d: %d of %d records arrived; confirmed %d, want 100", seed, taken, added, q.Confirmed())
		}
	}
}

func TestFullQueueOfMixedSizesRarelyAllocates(t *testing.T) {
	const records = 10_000
	q, w := begun(defaultLimits)
	rng := rand.New(rand.NewPCG(1, 0))
	payload, batch := make([]byte, 100_000), make([]*kafka.Message, 0, 20)
	var record router.Record
	allocations := testing.AllocsPerRun(1, func() {
		for range records {
			record.Value = payload[:int(100*math.Pow(1000, rng.Float64()))]
			for !w.TryAdd(Event{Record: &record}) {
				q.Acked(q.Take(batch))
			}
		}
	})
	if allocations > records/20 {
		t.Errorf("%v allocations for %d records of 100 bytes to 100 kB", allocations, records)
	}
}

func TestEveryPartOfARecordCountsAgainstTheByteLimit(t *testing.T) {
	t.Parallel()
	const size, fitting = 10_000, 10
	large := make([]byte, size)
	for part, record := range map[string]*router.Record{
		"key":           {Key: large},
		"value":         {Value: large},
		"header value":  {Headers: []router.Header{{Key: "id", Value: large}}},
		"header name":   {Headers: []router.Header{{Key: string(large)}}},
		"second header": {Headers: []router.Header{{Key: "id"}, {Key: string(large)}}},
		"header list":   {Headers: make([]router.Header, size/headerOverhead)},
	} {
		_, w := begun(Limits{Records: 100, Bytes: fitting * size})
		added := 0
		for added <= fitting && w.TryAdd(Event{Record: record}) {
			added++
		}
		if added > fitting || added < fitting/2 {
			t.Errorf("the queue admits %d records with a large %s, want almost %d", added, part, fitting)
		}
	}
}

// Readiness depends on the age of the oldest record.
func TestStatsMissNoRecordOfALongQueue(t *testing.T) {
	t.Parallel()
	q, w := begun(defaultLimits)
	records := fill(w, "t", 1, 2*scanChunk+1)
	if got := q.Stats().Groups[Group{Topic: "t"}].Records; got != records {
		t.Errorf("%d of %d records are counted", got, records)
	}
}

// A transactional producer splits a source transaction only then, and would otherwise wait for its end forever.
func TestBoundaryReportsWhenNoMoreRecordsCanArrive(t *testing.T) {
	t.Parallel()
	q, w := begun(Limits{Records: 2, Bytes: 1 << 20})
	wantFull := func(when string, want bool) {
		t.Helper()
		if _, _, full := q.Boundary(); full != want {
			t.Errorf("%s: full is %t, want %t", when, full, want)
		}
	}
	fill(w, "t", 1, 3)
	wantFull("at the limit", true)
	q.Acked(take(q, 1))
	wantFull("after an acknowledgement", false)
	w.Close()
	wantFull("at shutdown", true)
}
