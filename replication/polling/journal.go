package polling

import "github.com/outbox-relay/outbox-relay/internal/progress/cursor"

type step byte

const (
	noChange    step = iota // a row that does not move the cursor
	rowRead                 // the row at a position
	advanced                // positions up to it were allocated, and have no visible row
	gapsClosed              // no open transaction can fill a gap up to it
	vacated                 // the table has no row up to it
	pruned                  // the table has no row from entry.from to it
	snapshotted             // the rows that predate the setup were read, or are not wanted
)

// entry is a step of one table's progress, or a run of steps at consecutive positions.
type entry struct {
	of     *outbox
	kind   step
	at     int64
	from   int64 // only for pruned
	count  int64
	anchor *cursor.Anchor // applies after the last step
}

// apply takes the first n steps of the entry.
func (e *entry) apply(c *cursor.Cursor, n int64) {
	switch e.kind {
	case rowRead:
		for i := range n {
			c.AddRow(e.at + i)
		}
	case advanced:
		c.Advance(e.at)
	case gapsClosed:
		c.CloseGaps(e.at, e.of.numbered.SkippedLimit())
	case vacated:
		c.Vacate(e.at)
	case pruned:
		c.Skipped.Add(cursor.Range{Lo: e.from, Hi: e.at})
	}
	if e.anchor != nil && n == e.count {
		c.Anchor = e.anchor
	}
}

const (
	// maxJournal is the number of entries at which reading pauses.
	maxJournal = 1 << 16
	// maxAnchors is the number of entries above which runs are merged across batches.
	maxAnchors = 1 << 10
)

// journal holds the unacknowledged steps. Each has a number, which the Handler sees as its
// LSN. As they are confirmed, a table's acknowledged cursor repeats the steps of its read cursor.
type journal struct {
	entries []entry
	settled uint64 // number of the last acknowledged step
	last    uint64 // number of the last step
}

// add applies one step to the read cursor and returns its number.
func (j *journal) add(e entry) uint64 {
	e.count = 1
	e.apply(&e.of.read, 1)
	if !j.extend(e) {
		j.entries = append(j.entries, e)
	}
	j.last++
	e.of.lastStep = j.last
	e.of.auditDue = e.of.auditDue || e.kind != snapshotted
	return j.last
}

// extend merges a step into the last entry, if it continues that run.
func (j *journal) extend(e entry) bool {
	if len(j.entries) == 0 {
		return false
	}
	run := &j.entries[len(j.entries)-1]
	continues := e.kind == noChange || e.kind == rowRead && e.at == run.at+run.count
	if !continues || run.of != e.of || run.kind != e.kind || run.anchor != nil && len(j.entries) < maxAnchors {
		return false
	}
	run.count++
	run.anchor = e.anchor
	return true
}

// settle applies the steps up to confirmed to the acknowledged cursors.
func (j *journal) settle(confirmed uint64) {
	for j.settled < confirmed && len(j.entries) > 0 {
		e := &j.entries[0]
		n := min(e.count, int64(confirmed-j.settled))
		e.apply(&e.of.acked, n)
		e.of.unwritten = true
		if e.kind == snapshotted {
			e.of.snapshotAcknowledged()
		}
		j.settled += uint64(n)
		e.at, e.count = e.at+n, e.count-n
		if e.count == 0 {
			j.entries = j.entries[1:]
		}
	}
}

// discard keeps a table's pending steps from moving its cursor, which has been rewound.
func (j *journal) discard(o *outbox) {
	for i := range j.entries {
		if e := &j.entries[i]; e.of == o && e.kind != snapshotted {
			e.kind, e.anchor = noChange, nil
		}
	}
}
