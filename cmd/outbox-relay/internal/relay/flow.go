package relay

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/otlp"
	"github.com/outbox-relay/outbox-relay/offsets"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// Limits bound what one relay holds in memory.
type Limits struct {
	Records int // max.queue.size: records read and not yet acknowledged
	Bytes   int // max.queue.size.in.bytes: memory of those records
}

// flow is what the reader and the producer of one session share: records one
// way, acknowledgements the other, and the tracker that turns them into the
// position to confirm. It bounds the memory between the two. It is made anew for
// each session, so that nothing of a lost connection outlives it.
type flow struct {
	limits Limits
	delay  prometheus.Observer
	recent *recent
	trace  *otlp.Tracer // nil for none
	leads  func() bool  // whether records may be sent now; nil if always

	partitions func() int // over how many the records are spread

	ready   chan struct{} // for the producer: records are waiting, or closed
	room    chan struct{} // for the reader: something was acknowledged
	drained chan struct{} // for the reader: closed and everything acknowledged

	confirmed atomic.Uint64

	mu      sync.Mutex
	tracker *offsets.Tracker
	waiting []*block // with records that the producer has not taken, oldest first
	free    []*block
	spare   int      // cost of the free blocks
	blocks  []*block // in use, in no order
	bytes   int      // cost of the blocks in use
	records int      // published and not acknowledged
	closed  bool

	gathering *time.Timer // nil while no records are gathered
}

var _ kafka.Source = (*flow)(nil)

func newFlow(start uint64, limits Limits, delay prometheus.Observer) *flow {
	f := &flow{
		limits: limits, delay: delay, recent: new(recent), tracker: offsets.New(start), partitions: func() int { return 1 },
		ready: make(chan struct{}, 1), room: make(chan struct{}, 1), drained: make(chan struct{}, 1),
	}
	f.confirmed.Store(start)
	return f
}

// signal makes ch readable if it is not.
func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// acquire returns an empty block of at least size bytes, or nil if the
// limits leave no room now: room then becomes readable.
func (f *flow) acquire(size int) *block {
	cost := blockCost(size)
	f.mu.Lock()
	defer f.mu.Unlock()
	// A single record above the limit passes alone, or it would never pass.
	if f.bytes > 0 && (f.bytes+cost > f.limits.Bytes || f.records+blockRecords > max(f.limits.Records, blockRecords)) {
		f.endGathering()
		return nil
	}
	b := f.empty(size)
	f.bytes += b.cost()
	f.trim()
	b.at = len(f.blocks)
	f.blocks = append(f.blocks, b)
	return b
}

// empty returns a block that was used before, or a new one. Of one that is larger than needed
// at most a quarter is wasted.
func (f *flow) empty(size int) *block {
	for i, b := range slices.Backward(f.free) {
		if more := cap(b.bytes) - size; more >= 0 && more <= size/4 {
			f.free = slices.Delete(f.free, i, i+1)
			f.spare -= b.cost()
			return b
		}
	}
	return newBlock(size)
}

// trim lets free blocks go that would pass the limit together with those in use.
func (f *flow) trim() {
	for len(f.free) > 0 && f.bytes+f.spare > f.limits.Bytes {
		f.spare -= f.free[0].cost()
		f.free = slices.Delete(f.free, 0, 1)
	}
}

// step is what the reader saw of one transaction since it published last.
type step struct {
	began bool
	added int
	end   uint64 // end of the commit record; 0 while the transaction is open
}

// publish makes everything that the reader put into b visible to the producer,
// together with what it saw of transactions. b may be nil.
func (f *flow) publish(steps []step, b *block, seal bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range steps {
		f.apply(&steps[i])
	}
	if b != nil {
		f.expose(b, seal)
	}
	f.confirmed.Store(f.tracker.Confirmed())
}

func (f *flow) apply(s *step) {
	if s.began {
		f.tracker.Begin()
	}
	if s.added > 0 {
		f.tracker.Add(s.added)
	}
	if s.end != 0 {
		f.tracker.Commit(s.end)
	}
}

func (f *flow) expose(b *block, seal bool) {
	n := b.used - b.published
	if n > 0 && b.taken == b.published && (len(f.waiting) == 0 || f.waiting[len(f.waiting)-1] != b) {
		f.waiting = append(f.waiting, b)
	}
	b.published = b.used
	b.unacked += n
	f.records += n
	if n > 0 {
		f.announce(b)
	}
	if seal {
		b.sealed = true
		f.release(b)
	}
}

const (
	// gatherFor is how long late records wait for others at most.
	gatherFor = 100 * time.Millisecond
	// Beyond these bytes for a request, and for each batch in it, gathering costs memory and gains no speed.
	goodRequest, goodBatch = 256 << 10, 16 << 10
)

// announce tells the producer of new records in b. Those that are late anyway are gathered until they make good
// batches, because a broker's work is by batch, or fill half of a limit: the reader fills the other half while they are sent.
func (f *flow) announce(b *block) {
	enough := len(f.waiting)*cap(b.bytes) >= max(goodRequest, goodBatch*f.partitions())
	switch {
	case !b.late || enough || 2*len(f.waiting)*b.cost() >= f.limits.Bytes || 2*f.records >= f.limits.Records:
		signal(f.ready)
	case f.gathering == nil:
		f.gathering = time.AfterFunc(gatherFor, func() { signal(f.ready) })
	}
}

// endGathering is for when no more records can come now.
func (f *flow) endGathering() {
	if f.gathering != nil {
		signal(f.ready)
	}
}

// release takes a sealed block back when nothing of it is unacknowledged.
func (f *flow) release(b *block) {
	if !b.sealed || b.unacked > 0 {
		return
	}
	f.bytes -= b.cost()
	last := f.blocks[len(f.blocks)-1]
	f.blocks[b.at], last.at = last, b.at
	f.blocks[len(f.blocks)-1] = nil
	f.blocks = f.blocks[:len(f.blocks)-1]
	b.reset()
	f.free = append(f.free, b)
	f.spare += b.cost()
	f.trim()
}

// pass notes that the server has nothing for this slot before lsn that it has
// not sent.
func (f *flow) pass(lsn uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endGathering()
	f.tracker.Pass(lsn)
	f.confirmed.Store(f.tracker.Confirmed())
}

// close tells that nothing more will be published.
func (f *flow) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	signal(f.ready)
	if f.records == 0 {
		signal(f.drained)
	}
}

// Ready implements kafka.Source.
func (f *flow) Ready() <-chan struct{} { return f.ready }

// Closed implements kafka.Source.
func (f *flow) Closed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.closed && len(f.waiting) == 0
}

// Take implements kafka.Source.
func (f *flow) Take(dst []*kafka.Message) []*kafka.Message {
	f.mu.Lock()
	defer f.mu.Unlock()
	emptied := 0
	for _, b := range f.waiting {
		n := min(b.published-b.taken, cap(dst)-len(dst))
		for i := range n {
			dst = append(dst, &b.messages[b.taken+i])
		}
		b.taken += n
		if b.taken < b.published {
			break
		}
		emptied++
	}
	kept := copy(f.waiting, f.waiting[emptied:])
	clear(f.waiting[kept:])
	f.waiting = f.waiting[:kept]
	if kept > 0 {
		signal(f.ready)
	} else if f.gathering != nil {
		f.gathering.Stop()
		f.gathering = nil
	}
	return dst
}

// MaySend implements kafka.Source.
func (f *flow) MaySend() bool { return f.leads == nil || f.leads() }

// wake lets the producer ask again whether it may send.
func (f *flow) wake() {
	if f.leads != nil {
		signal(f.ready)
	}
}

// Acked implements kafka.Source.
func (f *flow) Acked(done []*kafka.Message) {
	now := time.Now()
	f.recent.note(now, done)
	f.trace.Acked(done, now)
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(done) > 0 {
		run := sameTransaction(done)
		f.tracker.Ack(done[0].Txn, run)
		delay := max(0, now.Sub(time.UnixMicro(done[0].Committed))).Seconds() // clocks of two machines differ
		for _, m := range done[:run] {
			if m.Committed != 0 { // it is known
				f.delay.Observe(delay)
			}
			m.Txn = 0 // for waits
			b := m.Owner.(*block)
			b.unacked--
			f.release(b)
		}
		f.records -= run
		done = done[run:]
	}
	f.confirmed.Store(f.tracker.Confirmed())
	signal(f.room)
	if f.closed && f.records == 0 {
		signal(f.drained)
	}
}

// sameTransaction counts the leading messages that belong to one transaction.
func sameTransaction(done []*kafka.Message) int {
	n := 1
	for n < len(done) && done[n].Txn == done[0].Txn {
		n++
	}
	return n
}

// unacked is how many records were read and are not acknowledged.
func (f *flow) unacked() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records
}

// waits tells what was read and is not acknowledged, together and by topic. It looks at every record in flight, so that
// a row on its way pays nothing for being counted; each block is locked for itself, so that nobody waits long for it.
func (f *flow) waits() (Unacked, map[string]Topic) {
	f.mu.Lock()
	blocks := slices.Clone(f.blocks)
	all := Unacked{Events: f.records}
	if f.records > 0 {
		all.Bytes = f.bytes // else it is one empty block, kept for the next event
	}
	f.mu.Unlock()
	topics := make(map[string]Topic)
	for _, b := range blocks {
		f.mu.Lock()
		b.count(topics)
		f.mu.Unlock()
	}
	for _, t := range topics {
		all.Oldest = older(all.Oldest, t.Oldest)
	}
	return all, topics
}

// older is the earlier of two times that are known.
func older(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
