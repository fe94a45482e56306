package verify

import (
	"container/heap"
	"context"
	"fmt"
	"runtime/debug"
	"slices"
)

const (
	defaultMemoryRows = 500_000   // an audit of more rows uses a temporary file
	defaultChunkRows  = 1_800_000 // without that file; about 180 MB with the index

	// MemoryLimit is the Go memory limit that leaves room for a default chunk and stays below 256 MB in total.
	MemoryLimit = 200 << 20
)

// spill holds the events of an audit that do not fit into memory, and the records that are still to be matched with
// them. An event and its records have the same id, so they are in the same bucket, and one bucket at a time is
// matched in memory. Each bucket is then written back sorted. Merging the buckets gives all events of a key in their
// order, however many there are.
type spill struct {
	file        *tempFile
	events      spool[event]
	records     spool[record]
	deadLetters spool[deadLetter]
}

func newSpill(dir string, memoryRows int) (*spill, error) {
	file, err := newTempFile(dir)
	if err != nil {
		return nil, err
	}
	values := max(1, memoryRows/(4*bucketCount)) // so the buffers of a spool hold a quarter of memoryRows
	return &spill{
		file:        file,
		events:      spool[event]{file: file, blockValues: values},
		records:     spool[record]{file: file, blockValues: values},
		deadLetters: spool[deadLetter]{file: file, blockValues: values},
	}, nil
}

// failure returns the file's error, after which the audit's results are incomplete. s may be nil.
func (s *spill) failure() error {
	if s == nil {
		return nil
	}
	return s.file.err
}

// makeRoom is called before each row. When memory is full, it moves the events to a temporary file. Without a file, it
// compares the rows so far and forgets them, at the price of reading the topics once more.
func (a *audit) makeRoom(ctx context.Context) error {
	if !a.inChunks && a.spill == nil && len(a.chunk.events) == a.cfg.memoryRows() {
		var err error
		if a.spill, err = newSpill(a.cfg.TempDir, a.cfg.memoryRows()); err != nil {
			a.workInChunks(err)
		} else {
			a.storeChunk()
			a.chunk = chunk{} // a bucket needs much less
		}
	}
	if a.inChunks && len(a.chunk.events) == a.cfg.chunkRows() {
		return a.compareAll(ctx)
	}
	return nil
}

func (a *audit) workInChunks(cause error) {
	a.inChunks = true
	if a.cfg.Warn != nil {
		a.cfg.Warn(fmt.Sprintf("cannot use a temporary file: %v. The topics are therefore read once per %d rows, and a stale key is found "+
			"only within one such group. To avoid that, set TMPDIR to a writable directory with 160 bytes of free space per row.", cause, a.cfg.chunkRows()))
	}
	// A chunk takes most of the memory limit. It is allocated once, and not beside the garbage of an earlier one.
	debug.FreeOSMemory()
	a.chunk.events = slices.Grow(a.chunk.events, a.cfg.chunkRows()-len(a.chunk.events))
}

func (a *audit) storeChunk() {
	for _, e := range a.chunk.events {
		a.spill.events.add(bucketOf(e.id), e)
	}
	a.chunk.reset()
}

// arrange matches the spilled records with their events, and sorts the events.
func (a *audit) arrange(ctx context.Context, order eventOrder) error {
	if a.order == order {
		return nil
	}
	if a.spill == nil {
		a.chunk.sort(order)
		a.order = order
		return nil
	}
	a.meter.expect(a.rows)
	for bucket := range bucketCount {
		if err := a.loadBucket(ctx, bucket); err != nil {
			return err
		}
		a.spill.records.drain(bucket, a.matchRecord)
		a.spill.deadLetters.drain(bucket, func(d *deadLetter) { a.matchDeadLetter(d, "") })
		a.chunk.sort(order)
		a.meter.advance(len(a.chunk.events))
		a.storeChunk()
	}
	a.order = order
	return a.spill.failure()
}

func (a *audit) loadBucket(ctx context.Context, bucket int) error {
	var repeated *event
	a.spill.events.drain(bucket, func(e *event) {
		if t := a.topicOfEvent(e); repeated == nil && t.Topic != "" && a.find(t, e.id) != nil {
			repeated = new(*e)
		}
		a.chunk.add(*e)
	})
	if repeated != nil {
		return a.nameRepeatedID(ctx, int(repeated.row))
	}
	return context.Cause(ctx)
}

// nameRepeatedID scans the rows again, because an event has only the hash of its id.
func (a *audit) nameRepeatedID(ctx context.Context, index int) error {
	var repeated error
	err := a.rescan(ctx, func(n int, t *topic, row *Row) {
		if n == index {
			repeated = repeatedIDError(t, row)
		}
	})
	if err != nil {
		return err
	}
	return repeated
}

// forgetSightings undoes the matching of all records and dead letters.
func (a *audit) forgetSightings() {
	a.order = unsorted
	for i := range a.chunk.events {
		a.chunk.events[i].forget()
	}
	if a.spill == nil {
		return
	}
	for bucket := range bucketCount {
		a.spill.events.drain(bucket, func(e *event) {
			e.forget()
			a.chunk.events = append(a.chunk.events, *e)
		})
		a.storeChunk()
	}
}

// cursor returns the events in the order of the last arrange.
func (a *audit) cursor() cursor {
	if a.spill == nil {
		return a.chunk.cursor()
	}
	m := &merge{order: a.order}
	for bucket := range bucketCount {
		next := a.spill.events.reader(bucket)
		if first := next(); first != nil {
			m.runs = append(m.runs, run{head: first, next: next})
		}
	}
	heap.Init(m)
	return m.nextEvent
}

// merge is a heap of sorted buckets, by their next event.
type merge struct {
	order   eventOrder
	runs    []run
	current event
}

type run struct {
	head *event
	next cursor
}

func (m *merge) nextEvent() *event {
	if len(m.runs) == 0 {
		return nil
	}
	first := &m.runs[0]
	m.current = *first.head
	if first.head = first.next(); first.head == nil {
		heap.Pop(m)
	} else {
		heap.Fix(m, 0)
	}
	return &m.current
}

func (m *merge) Len() int           { return len(m.runs) }
func (m *merge) Less(i, j int) bool { return m.order.less(m.runs[i].head, m.runs[j].head) }
func (m *merge) Swap(i, j int)      { m.runs[i], m.runs[j] = m.runs[j], m.runs[i] }
func (m *merge) Push(r any)         { m.runs = append(m.runs, r.(run)) }

func (m *merge) Pop() any {
	last := m.runs[len(m.runs)-1]
	m.runs = m.runs[:len(m.runs)-1]
	return last
}
