package polling

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

const (
	// maxUnreadable is how long a table's sequence may be unreadable before the relay is not ready.
	maxUnreadable = 8 * time.Second
	// activeFor is how long after its last change a sequence is read in every round.
	activeFor = time.Second
)

// changes holds the signals that spare an idle table every query of its own.
//
// The sequence announces each ordinary INSERT, and is read at least once per Config.Pause. A row with a supplied
// position, a deletion and a TRUNCATE show in the statistics, and cause an audit. Because statistics
// can be lost or turned off, all tables are also audited in rotation.
type changes struct {
	last  int64 // the sequence's value
	moved bool  // it has changed since the table was last read
	// restarted means that the sequence has no value, but its next number follows the read cursor.
	restarted bool
	readAt    time.Time
	movedAt   time.Time

	writes  int64  // progress.Entry.Writes
	catalog string // progress.Entry.Catalog

	unreadableSince atomic.Pointer[time.Time]
}

// sequenceGroup reads the sequences of some tables together.
type sequenceGroup struct {
	reader cursor.SequenceReader
	readAt time.Time
}

// read updates the signals of tables.
func (g *sequenceGroup) read(ctx context.Context, conn *pgx.Conn, outboxes []*outbox) error {
	sequences := make([]uint32, len(outboxes))
	for i, o := range outboxes {
		sequences[i] = o.numbered.SequenceOID
	}
	g.readAt = time.Now()
	values, err := g.reader.Read(ctx, conn, sequences)
	if err != nil {
		return err
	}
	for i, o := range outboxes {
		c := &o.changes
		if values[i] == cursor.Unreadable {
			c.unreadableSince.CompareAndSwap(nil, new(g.readAt))
			continue
		}
		c.unreadableSince.Store(nil)
		c.readAt = g.readAt
		if values[i] != c.last {
			c.last, c.moved, c.movedAt, c.restarted, o.auditDue = values[i], true, g.readAt, false, true
		}
	}
	return nil
}

// readSequences reads the sequences that cannot wait for the round after the next pause. Events in
// one table shorten the rounds, which must not multiply the cost of the idle ones.
func (s *Source) readSequences(ctx context.Context, pause time.Duration) error {
	shortest := min(firstPause, s.cfg.Pause) // also while a backlog is read without pauses
	every := max(shortest, s.cfg.Pause-pause)
	if !slices.ContainsFunc(s.outboxes, func(o *outbox) bool { return !o.steady() }) {
		every = auditEvery // every table is read in any case
	}
	now := time.Now()
	if now.Sub(s.all.readAt) >= every {
		return s.all.read(ctx, s.conn, s.outboxes)
	}
	if now.Sub(s.all.readAt) < shortest || now.Sub(s.active.readAt) < shortest {
		return nil
	}
	var active []*outbox
	for _, o := range s.outboxes {
		if !o.steady() && now.Sub(o.changes.movedAt) < activeFor {
			active = append(active, o)
		}
	}
	return s.active.read(ctx, s.conn, active)
}

// idle reports whether every position that the sequence has issued is accounted for.
func (o *outbox) idle() bool {
	return !o.changes.moved && !o.backlog && !o.steady() && len(o.read.Gaps) == 0 && o.atSequence()
}

// steady reports that the table has had rows for some rounds, so that it is read without asking first.
func (o *outbox) steady() bool {
	const rounds = 4
	return o.streak >= rounds
}

func (o *outbox) atSequence() bool { return o.changes.last == o.read.Done || o.changes.restarted }

// unreadableFor returns how long the sequence has been unreadable, or 0. It is safe for concurrent use.
func (c *changes) unreadableFor() time.Duration {
	if since := c.unreadableSince.Load(); since != nil {
		return max(time.Since(*since), 1)
	}
	return 0
}

// suspect has the table audited, and its skipped positions searched.
func (o *outbox) suspect() { o.auditDue, o.sweep.requested = true, true }
