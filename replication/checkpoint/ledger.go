package checkpoint

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

const (
	unlimited = pglogrepl.LSN(math.MaxUint64)
	// maxBatchRanges bounds what is kept for a table that could not be stored for maxBatchWait, to 8 MB.
	// Forgetting positions loses no event, but their rows then look missing, and a recovery sends them again.
	maxBatchRanges = 500_000
	maxBatchWait   = 2 * time.Minute
	// maxReusedRows is the number of entries in ledger.inFlight above which a transaction's memory is released.
	maxReusedRows = 50_000
)

// ledger follows streamed rows until they are stored, and decides how far the slot may be
// confirmed. It is safe for concurrent use.
type ledger struct {
	// replayUntil is set before the first row. Earlier commits may have been recorded before.
	replayUntil pglogrepl.LSN

	mu       sync.Mutex
	inFlight []streamedRows // in commit order
	acked    map[uint32]*batch
	// The first commits among the acknowledged rows that await a write, and among those being written.
	waiting pglogrepl.LSN
	writing pglogrepl.LSN

	limit    pglogrepl.LSN
	released pglogrepl.LSN
}

// streamedRows are rows of one transaction and table with consecutive positions.
type streamedRows struct {
	commit   pglogrepl.LSN
	lo, hi   int64
	table    uint32
	numbered bool // they came with a position
}

// batch is the acknowledged rows of one table.
type batch struct {
	since      time.Time // when its first row was acknowledged
	positions  cursor.Ranges
	replayed   cursor.Ranges // these may be covered already, or even pruned
	unnumbered pglogrepl.LSN // the last commit of a row without a position, or 0
	belowOne   bool          // a row had a position that polling does not read
}

func (b *batch) addReplayed(sets ...cursor.Ranges) {
	for _, set := range sets {
		b.replayed.Add(set...)
	}
}

func newLedger(start pglogrepl.LSN) *ledger {
	return &ledger{acked: make(map[uint32]*batch), limit: start, released: start}
}

func (l *ledger) add(r streamedRows) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.inFlight); n > 0 {
		last := &l.inFlight[n-1]
		if last.commit == r.commit && last.table == r.table && last.numbered == r.numbered && (last.hi+1 == r.lo || !r.numbered) {
			last.hi = r.hi
			return
		}
	}
	l.inFlight = append(l.inFlight, r)
}

func (l *ledger) batch(table uint32) *batch {
	b := l.acked[table]
	if b == nil || (len(b.positions) > maxBatchRanges && time.Since(b.since) > maxBatchWait) {
		b = &batch{since: time.Now()}
		l.acked[table] = b
	}
	return b
}

// settle moves the rows that committed before acked into their batches.
func (l *ledger) settle(acked pglogrepl.LSN) {
	n, additions := 0, make(map[*cursor.Ranges][]cursor.Range)
	add := func(to *cursor.Ranges, r cursor.Range) {
		if r.Lo > to.Max() {
			to.Add(r)
		} else { // insertions are cheaper together
			additions[to] = append(additions[to], r)
		}
	}
	for ; n < len(l.inFlight) && l.inFlight[n].commit < acked; n++ {
		r := l.inFlight[n]
		b, positions := l.batch(r.table), cursor.Range{Lo: max(r.lo, 1), Hi: r.hi}
		l.waiting = cmp.Or(l.waiting, r.commit)
		switch {
		case r.commit < l.replayUntil:
			add(&b.replayed, positions)
		case r.numbered:
			add(&b.positions, positions)
			b.belowOne = b.belowOne || r.lo < 1
		default:
			b.unnumbered = r.commit
		}
	}
	for to, ranges := range additions {
		to.Add(ranges...)
	}
	switch {
	case n > maxReusedRows:
		l.inFlight = slices.Clone(l.inFlight[n:])
	case n > 0:
		l.inFlight = l.inFlight[:copy(l.inFlight, l.inFlight[n:])]
	}
}

// take removes and returns the acknowledged rows of the wanted tables. It reports whether
// acknowledged rows of any table hold the slot back until allow is called.
func (l *ledger) take(acked pglogrepl.LSN, wanted func(table uint32) bool) (batches map[uint32]*batch, holding bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settle(acked)
	batches = make(map[uint32]*batch)
	for table, b := range l.acked {
		if wanted(table) {
			batches[table] = b
			delete(l.acked, table)
		}
	}
	l.writing, l.waiting = cmp.Or(l.writing, l.waiting), 0
	return batches, l.writing != 0
}

// unacknowledged returns each table's positions that follow acked, in commit order.
func (l *ledger) unacknowledged(acked pglogrepl.LSN) map[uint32][]cursor.Range {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settle(acked)
	tables := make(map[uint32][]cursor.Range)
	for _, r := range l.inFlight {
		tables[r.table] = append(tables[r.table], cursor.Range{Lo: r.lo, Hi: r.hi})
	}
	return tables
}

// putBack returns a batch that could not be used.
func (l *ledger) putBack(table uint32, b *batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	into := l.batch(table)
	if !b.since.IsZero() {
		into.since = b.since
	}
	into.positions.Add(b.positions...)
	into.addReplayed(b.replayed)
	into.unnumbered, into.belowOne = max(into.unnumbered, b.unnumbered), into.belowOne || b.belowOne
}

// waitingTables returns the tables with acknowledged positions that were not taken.
func (l *ledger) waitingTables() map[uint32]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	tables := make(map[uint32]bool)
	for table, b := range l.acked {
		if len(b.positions)+len(b.replayed) > 0 {
			tables[table] = true
		}
	}
	return tables
}

// unstoredTables is waitingTables with the tables whose positions are not acknowledged yet.
func (l *ledger) unstoredTables() map[uint32]bool {
	tables := make(map[uint32]bool)
	l.mu.Lock()
	for _, r := range l.inFlight {
		if r.numbered {
			tables[r.table] = true
		}
	}
	l.mu.Unlock()
	maps.Copy(tables, l.waitingTables()) // second, because rows move there
	return tables
}

// allow lets the slot be confirmed up to limit, past the rows that were taken.
func (l *ledger) allow(limit pglogrepl.LSN) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit, l.writing = limit, 0
}

// limited reports whether the slot is confirmed only up to what is stored.
func (l *ledger) limited() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.limit != unlimited
}

// confirmed returns the highest result of confirmable.
func (l *ledger) confirmed() pglogrepl.LSN {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.released
}

// confirmable never goes back, and never exceeds acked.
func (l *ledger) confirmable(acked pglogrepl.LSN) pglogrepl.LSN {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settle(acked)
	if l.limit != unlimited {
		acked = min(acked, l.limit, cmp.Or(l.writing, l.waiting, unlimited))
	}
	l.released = max(l.released, acked)
	return l.released
}
