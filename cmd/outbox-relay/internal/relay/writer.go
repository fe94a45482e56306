package relay

import (
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// writer puts records into the flow, a block at a time, and tells it of their transactions.
type writer struct {
	flow     *flow
	wait     func(room <-chan struct{}) error // while the source is kept alive
	received *atomic.Uint64                   // highest position, for Status
	blocked  prometheus.Counter
	snapshot *reading // nil but in a snapshot

	txn     replication.Begin // the open transaction
	number  uint64            // of it, as the flow counts them
	row     int               // events of it so far
	block   *block
	steps   []step
	step    step // of the open transaction, since the last publish
	relayed bool // an event was added
}

func (w *writer) begin(b replication.Begin) {
	w.number++
	w.txn, w.row, w.step = b, 0, step{began: true}
}

// lateAfter is how old a transaction is that does not come live.
const lateAfter = 250 * time.Millisecond

// add copies a record into the flow. It is a dead letter if refused is not nil.
func (w *writer) add(rec *router.Record, refused *kafka.Refusal) error {
	w.flow.trace.Enter(rec)
	for size := recordSize(rec); !w.room(rec, size); {
		w.blocked.Inc()
		if err := w.wait(w.flow.room); err != nil {
			return err
		}
	}
	w.row++
	w.step.added++
	w.relayed = true
	m := w.block.add(rec)
	m.Txn, m.LSN, m.Row, m.Committed = w.number, uint64(w.txn.CommitLSN), w.row, w.txn.CommitTime.UnixMicro()
	m.Refused, w.block.late = refused, w.txn.Age > lateAfter
	if w.snapshot != nil {
		m.Row, m.Committed = 0, 0 // it has no place in the WAL, and nobody knows when it was committed
		w.snapshot.row()
	}
	return nil
}

// room makes room in a block for a record, which takes size bytes: a full block is
// handed on. It reports false while the limits allow no other.
func (w *writer) room(rec *router.Record, size int) bool {
	if w.block != nil && w.block.fits(rec, size) {
		return true
	}
	w.publish(true)
	w.block = w.flow.acquire(blockSize(size, len(rec.Headers), w.flow.limits.Bytes))
	return w.block != nil
}

func (w *writer) commit(end uint64) {
	w.step.end = end
	if !w.mergeEmpty() {
		w.steps = append(w.steps, w.step)
	}
	w.step = step{}
}

// mergeEmpty lets an empty transaction that follows a finished one take part in
// that one's step, since servers before 15 send one for every transaction of
// the database. Its number is given back.
func (w *writer) mergeEmpty() bool {
	n := len(w.steps)
	if w.step.added > 0 || !w.step.began || n == 0 || w.steps[n-1].end == 0 {
		return false
	}
	w.steps[n-1].end = w.step.end
	w.number--
	return true
}

// pass notes that the source has nothing before a position that it has not sent.
func (w *writer) pass(end uint64) {
	w.publish(false)
	w.flow.pass(end)
	w.receive(end)
}

func (w *writer) receive(end uint64) { w.received.Store(max(w.received.Load(), end)) }

// publish makes what was read so far visible to the producer.
func (w *writer) publish(seal bool) {
	if w.step.began || w.step.added > 0 {
		w.steps = append(w.steps, w.step)
		w.step = step{}
	}
	if len(w.steps) == 0 && (w.block == nil || !seal && w.block.used == w.block.published) {
		return
	}
	if last := len(w.steps) - 1; last >= 0 {
		w.receive(w.steps[last].end)
	}
	w.flow.publish(w.steps, w.block, seal)
	w.steps = w.steps[:0]
	if seal {
		w.block = nil
	}
}

// finish hands the rest on and tells the flow that nothing more will come.
func (w *writer) finish() {
	w.publish(true)
	w.flow.close()
}

const (
	blockBytes   = 64 << 10
	blockRecords = 256
)

// block is memory for records on their way: the reader copies rows into it, the
// producer sends from it, and it is used again once all of its records are
// acknowledged. A record never moves, so a pointer to it stays good.
//
// The reader alone writes to the parts beyond published; the flow's lock covers
// the counters.
type block struct {
	bytes    []byte
	headers  []router.Header
	messages []kafka.Message // full length; how many are in use is counted apart

	used      int  // by the reader
	published int  // visible to the producer
	taken     int  // given to the producer
	unacked   int  // published and not acknowledged
	late      bool // by the reader: its last record was old when it came
	sealed    bool
	at        int // its place in the flow's list
}

func newBlock(size int) *block {
	return &block{bytes: make([]byte, 0, size), messages: make([]kafka.Message, blockRecords), headers: make([]router.Header, 0, blockRecords)}
}

// blockSize is the buffer of a block that begins with a record. Larger records get larger ones, or the
// memory would go to messages that are never used, and the garbage collector's time with it. There are few sizes, so
// that blocks can be used again.
func blockSize(size, headers, limit int) int {
	const fewestBlocks = 16
	records := blockRecords / max(1, headers) // headers run out first
	bytes := blockBytes
	for 2*bytes <= min(size*records, limit/fewestBlocks) {
		bytes *= 2
	}
	return max(bytes, size)
}

// blockCost is the memory of a block whose buffer holds size bytes.
func blockCost(size int) int {
	return size + blockRecords*int(unsafe.Sizeof(kafka.Message{})+unsafe.Sizeof(router.Header{}))
}

func (b *block) cost() int { return blockCost(cap(b.bytes)) }

// fits reports whether a record can be added without moving what is there.
func (b *block) fits(rec *router.Record, size int) bool {
	return b.used < len(b.messages) &&
		len(b.bytes)+size <= cap(b.bytes) &&
		len(b.headers)+len(rec.Headers) <= cap(b.headers)
}

// add copies a record that fits and returns its message.
func (b *block) add(rec *router.Record) *kafka.Message {
	m := &b.messages[b.used]
	b.used++
	m.Topic, m.Partition, m.Timestamp = rec.Topic, rec.Partition, rec.Timestamp
	m.Key, m.Value = b.copy(rec.Key), b.copy(rec.Value)
	m.KeySchema, m.ValueSchema = rec.KeySchema, rec.ValueSchema
	first := len(b.headers)
	for _, h := range rec.Headers {
		b.headers = append(b.headers, router.Header{Key: h.Key, Value: b.copy(h.Value)})
	}
	m.Headers = b.headers[first:len(b.headers):len(b.headers)]
	m.Owner, m.Refused = b, nil
	return m
}

// copy keeps the difference between nil and empty: a null is not an empty value.
func (b *block) copy(p []byte) []byte {
	if p == nil {
		return nil
	}
	first := len(b.bytes)
	b.bytes = append(b.bytes, p...)
	return b.bytes[first:len(b.bytes):len(b.bytes)]
}

func (b *block) reset() {
	b.bytes, b.headers = b.bytes[:0], b.headers[:0]
	b.used, b.published, b.taken, b.unacked, b.sealed = 0, 0, 0, 0, false
}

// recordSize is what a record takes of a block, in bytes.
func recordSize(rec *router.Record) int {
	n := len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		n += len(h.Value)
	}
	return n
}

// count adds what is published of the block and not acknowledged.
func (b *block) count(topics map[string]Topic) {
	if b.unacked == 0 {
		return
	}
	for i := range b.messages[:b.published] {
		m := &b.messages[i]
		if m.Txn == 0 { // acknowledged
			continue
		}
		t := topics[m.Topic]
		t.Waiting++
		if m.Committed != 0 { // else nobody knows
			t.Oldest = older(t.Oldest, time.UnixMicro(m.Committed))
		}
		topics[m.Topic] = t
	}
}
