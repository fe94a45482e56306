package relay

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"pgregory.net/rapid"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func readable(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// fill puts n records of a transaction into b.
func fill(b *block, txn uint64, n int) {
	for range n {
		m := b.add(&router.Record{Topic: "t", Key: []byte("k"), Value: []byte("v")})
		m.Txn = txn
	}
}

func take(f *flow, n int) []*kafka.Message { return f.Take(make([]*kafka.Message, 0, n)) }

func TestBlockKeepsBytes(t *testing.T) {
	t.Parallel()
	b := newBlock(1 << 10)
	rec := router.Record{
		Topic: "t", Partition: router.ByKey, Key: []byte("key"), Value: []byte{}, Timestamp: 5,
		Headers: []router.Header{{Key: "id", Value: []byte("1")}, {Key: "null"}, {Key: "empty", Value: []byte{}}},
	}
	first := b.add(&rec)
	rec.Key[0], rec.Headers[0].Value[0] = 'X', 'X' // the row's buffer is used again
	second := b.add(&router.Record{Topic: "u"})
	if string(first.Key) != "key" || string(first.Headers[0].Value) != "1" {
		t.Errorf("the copy changed with its source: key %q, id %q", first.Key, first.Headers[0].Value)
	}
	if first.Value == nil || first.Headers[1].Value != nil || first.Headers[2].Value == nil || second.Key != nil || second.Value != nil {
		t.Error("null and empty were mixed up")
	}
	if first.Topic != "t" || first.Timestamp != 5 || first.Partition != router.ByKey {
		t.Errorf("got %+v", first.Record)
	}
}

// A keepalive must not confirm over what was published and is not acknowledged
// (pain A01), and must free the WAL of an idle outbox (B01).
func TestFlowKeepalive(t *testing.T) {
	t.Parallel()
	f := newFlow(100, Limits{Records: 1 << 20, Bytes: 64 << 20}, prometheus.NewHistogram(prometheus.HistogramOpts{}))
	f.pass(150)
	if c := f.confirmed.Load(); c != 150 {
		t.Errorf("idle: confirmed %d, want the keepalive's 150", c)
	}
	b := f.acquire(blockBytes)
	fill(b, 1, 1)
	f.publish([]step{{began: true, added: 1, end: 200}}, b, false)
	f.pass(900)
	if c := f.confirmed.Load(); c != 150 {
		t.Errorf("unacknowledged: confirmed %d, want 150", c)
	}
	f.Acked(take(f, 1))
	if c := f.confirmed.Load(); c != 900 {
		t.Errorf("acknowledged: confirmed %d, want 900", c)
	}
}

// lapsed is a source that was polled under a lease which does not hold any more.
type lapsed struct{ Source }

func (lapsed) Position() replication.Position { return replication.Position{Confirmed: 100} }

func (lapsed) Leads() bool { return false }

// A relay that has lost its lease, as after a freeze, may send nothing of what it had read: another one may have sent newer events.
func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	r := &Relay{cfg: Config{Metrics: NewMetrics(prometheus.NewRegistry(), "s")}}
	if r.flowOf(lapsed{}).MaySend() {
		t.Error("it may be sent")
	}
}

// Late events wait for others, but never while that holds anything up.
func TestLateEventsAreGathered(t *testing.T) {
	t.Parallel()
	put := func(f *flow, late bool, records int) {
		b := f.acquire(blockBytes)
		fill(b, 1, records)
		b.late = late
		f.publish([]step{{added: records}}, b, true)
	}
	for until, happen := range map[string]func(*flow){
		"their time is up":             func(*flow) { <-time.After(gatherFor); synctest.Wait() },
		"a live one comes":             func(f *flow) { put(f, false, 1) },
		"they fill half of the memory": func(f *flow) { put(f, true, 1); put(f, true, 1) },
		"they are half of the queue":   func(f *flow) { put(f, true, blockRecords) },
		"the reader has no room":       func(f *flow) { f.acquire(f.limits.Bytes) },
		"the server has no more":       func(f *flow) { f.pass(2) },
		"the relay stops":              (*flow).close,
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFlow(1, Limits{Records: 2 * blockRecords, Bytes: 6 * blockCost(blockBytes)}, prometheus.NewHistogram(prometheus.HistogramOpts{}))
			f.publish([]step{{began: true}}, nil, false)
			for range 2 {
				if put(f, true, 1); readable(f.ready) {
					t.Errorf("they are sent before %s", until)
				}
				if happen(f); !readable(f.ready) {
					t.Errorf("they wait although %s", until)
				}
				f.Acked(take(f, 2*blockRecords))
			}
		})
	}
}

func TestMoreIsGatheredForMorePartitions(t *testing.T) {
	t.Parallel()
	for partitions, want := range map[int]int{1: 4, 16: 4, 64: 16} {
		synctest.Test(t, func(t *testing.T) {
			f := newFlow(1, Limits{Records: 1 << 16, Bytes: 8 << 20}, prometheus.NewHistogram(prometheus.HistogramOpts{}))
			f.partitions = func() int { return partitions }
			for !readable(f.ready) {
				b := f.acquire(blockBytes)
				fill(b, 1, 1)
				b.late = true
				f.publish(nil, b, true)
			}
			if len(f.waiting) != want {
				t.Errorf("%d blocks for %d partitions, want %d", len(f.waiting), partitions, want)
			}
		})
	}
}

func TestFlowLimits(t *testing.T) {
	t.Parallel()
	f := newFlow(1, Limits{Records: blockRecords, Bytes: 2 * blockCost(blockBytes)}, prometheus.NewHistogram(prometheus.HistogramOpts{}))
	a := f.acquire(blockBytes)
	fill(a, 1, 1)
	f.publish([]step{{began: true, added: 1, end: 2}}, a, true)
	if f.acquire(blockBytes) != nil {
		t.Fatal("a block was given although its records would pass max.queue.size")
	}
	f.Acked(take(f, 1))
	if !readable(f.room) {
		t.Error("the reader is not told of the room")
	}
	b := f.acquire(blockBytes)
	if b != a {
		t.Error("the acknowledged block was not used again")
	}
	if f.acquire(blockBytes+1) != nil {
		t.Error("a big block was given although the bytes would pass the limit")
	}
}

// A record larger than the whole limit passes when nothing else is held.
func TestFlowOversize(t *testing.T) {
	t.Parallel()
	f := newFlow(1, Limits{Records: blockRecords, Bytes: 1 << 20}, prometheus.NewHistogram(prometheus.HistogramOpts{}))
	big := f.acquire(2 << 20)
	if big == nil {
		t.Fatal("a record above the limit can never pass")
	}
	big.add(&router.Record{Value: make([]byte, 2<<20)}).Txn = 1
	f.publish([]step{{began: true, added: 1, end: 2}}, big, true)
	if f.acquire(blockBytes) != nil {
		t.Error("another block was given beside it")
	}
	f.Acked(take(f, 1))
	if l, _ := f.waits(); l.Bytes != 0 || l.Events != 0 {
		t.Errorf("still holding %+v", l)
	}
}

// TestFlowProperty lets records through in random pieces with acknowledgements
// in random order: none may be lost, repeated or out of order, memory must come
// back, and the confirmed position must never pass an unacknowledged record.
func TestFlowProperty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		f := newFlow(1, Limits{Records: 4 * blockRecords, Bytes: 8 << 20}, prometheus.NewHistogram(prometheus.HistogramOpts{}))
		ends := map[uint64]uint64{}
		var b *block
		var pending []*kafka.Message
		var next, seen, txn uint64
		for range rapid.IntRange(1, 200).Draw(t, "transactions") {
			txn++
			ends[txn] = txn * 10
			part := step{began: true}
			for range rng.IntN(80) {
				if b == nil || !b.fits(&router.Record{}, 8) {
					f.publish([]step{part}, b, true)
					part = step{}
					for b = f.acquire(blockBytes); b == nil; b = f.acquire(blockBytes) {
						pending = settle(f, rng, pending, &seen)
					}
				}
				m := b.add(&router.Record{})
				m.Txn, m.LSN = txn, next
				next++
				part.added++
			}
			part.end = ends[txn]
			f.publish([]step{part}, b, false)
			pending = settle(f, rng, pending, &seen)
			for _, m := range pending {
				if c := f.confirmed.Load(); c >= ends[m.Txn] {
					t.Fatalf("confirmed %d, but a record of the transaction that ends at %d is not acknowledged", c, ends[m.Txn])
				}
			}
		}
		for f.unacked() > 0 {
			pending = settle(f, rng, pending, &seen)
		}
		if seen != next {
			t.Errorf("%d records came through, want %d", seen, next)
		}
		if c := f.confirmed.Load(); c != txn*10 {
			t.Errorf("confirmed %d in the end, want %d", c, txn*10)
		}
	})
}

// settle takes some records, checks their order, and acknowledges some at random.
func settle(f *flow, rng *rand.Rand, pending []*kafka.Message, seen *uint64) []*kafka.Message {
	for _, m := range take(f, 1+rng.IntN(300)) {
		if m.LSN != *seen {
			panic("records came out of order")
		}
		*seen++
		pending = append(pending, m)
	}
	rng.Shuffle(len(pending), func(i, j int) { pending[i], pending[j] = pending[j], pending[i] })
	n := rng.IntN(len(pending) + 1)
	f.Acked(pending[:n])
	return pending[n:]
}
