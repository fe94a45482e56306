package progress

import (
	"maps"
	"slices"
	"sync"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// maxUnstoredRanges bounds the memory of one table while its progress cannot be written. Beyond it, the ranges are
// joined without a checksum of the filler, so it exceeds what a busy relay collects between two checkpoints.
const maxUnstoredRanges = 100_000

// DeadLetters holds the positions of acknowledged dead letters until they are stored. It outlives a session, because
// the next session may store that session's progress. It is safe for concurrent use.
//
// The statements that a relay runs anyway also tell it whether the progress rows list dead letters. So a relay
// without dead letters needs no query to count them.
type DeadLetters struct {
	listed chan struct{}

	mu         sync.Mutex
	added      map[uint32]cursor.Ranges // by table
	writing    map[uint32]cursor.Ranges // by table: part of a write that is not known to have committed
	rowsRead   bool
	everListed bool
}

// NewDeadLetters returns an empty DeadLetters.
func NewDeadLetters() *DeadLetters {
	return &DeadLetters{
		listed:  make(chan struct{}, 1),
		added:   map[uint32]cursor.Ranges{},
		writing: map[uint32]cursor.Ranges{},
	}
}

// Tracking returns a Store whose writes of the progress include what was added to dead, which may be nil.
func (s Store) Tracking(dead *DeadLetters) Store {
	s.deadLetters = dead
	return s
}

// Add must be called before the event counts as acknowledged. Otherwise, a checkpoint could cover the
// row without listing it, and the pruner would delete it.
func (d *DeadLetters) Add(table uint32, position int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.added[table] = addBounded(d.added[table], cursor.Range{Lo: position, Hi: position})
}

func addBounded(set cursor.Ranges, more ...cursor.Range) cursor.Ranges {
	set.Add(more...)
	if len(set) > maxUnstoredRanges {
		return cursor.Ranges{{Lo: set[0].Lo, Hi: set.Max()}}
	}
	return set
}

// Unstored returns the positions that the next write must add, including those of a write that failed.
func (d *DeadLetters) Unstored(table uint32) cursor.Ranges {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if added := d.added[table]; len(added) > 0 {
		d.writing[table] = addBounded(d.writing[table], added...)
		delete(d.added, table)
	}
	return slices.Clone(d.writing[table])
}

// tables returns the tables with unstored positions.
func (d *DeadLetters) tables() []uint32 {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	tables := slices.AppendSeq(slices.Collect(maps.Keys(d.added)), maps.Keys(d.writing))
	slices.Sort(tables)
	return slices.Compact(tables)
}

// committed forgets the last result of Unstored, and reports whether that had any position.
func (d *DeadLetters) committed(table uint32) bool {
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_, written := d.writing[table]
	delete(d.writing, table)
	return written
}

// observe notes whether progress rows list dead letters. The rows must have the optional columns.
func (d *DeadLetters) observe(listed bool) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rowsRead = true
	if !listed {
		return
	}
	d.everListed = true
	select {
	case d.listed <- struct{}{}:
	default:
	}
}

// Listed is readable after the relay has read or written a progress row that lists dead letters.
func (d *DeadLetters) Listed() <-chan struct{} { return d.listed }

// NoneListed reports that the relay has read its progress rows, and has never seen a dead letter in them.
func (d *DeadLetters) NoneListed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rowsRead && !d.everListed
}
