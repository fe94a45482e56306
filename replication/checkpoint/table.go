package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// table is the progress in one streamed outbox.
type table struct {
	numbered *cursor.Table
	stored   progress.StoredRow
	cursor   cursor.Cursor
	state    progress.State

	found *progress.Row // as the session found it; nil after the first visit
	since pglogrepl.LSN // earlier commits may predate the position column
	based bool          // the cursor is true, and may be stored
	last  int64         // the sequence's value at the last visit
	mixed bool          // it was below the highest position then
	reuse string        // the evidence for mixed

	dirty   bool
	unsaved cursor.Ranges // acknowledged since the last write
	doubt   string        // to be stored; only an operator clears it
	warning error         // a doubt that lasts as long as its cause
	failure error         // of the last visit
	dropped bool          // that is why; the next overview removes the table
	retryAt time.Time

	// Signs of a change, which make a visit due.
	due       bool
	redefined bool
	vacating  bool // the search for the oldest row is incomplete
	signal    int64
	entry     progress.Entry

	published  publicationChange
	activityAt time.Time
	reusedLog  loglimit.Limiter
	probe
}

func newTable(row *progress.Row, numbered *cursor.Table, established bool, now pglogrepl.LSN) *table {
	t := &table{numbered: numbered, stored: progress.NewStoredRow(row), found: row, due: true}
	t.state.Durable, t.state.Snapshotted = row.State.Durable, row.State.Snapshotted
	t.state.Bypassed, t.state.Table = false, row.State.Table
	if row.State.Origin.System != numbered.Origin.System {
		t.state.FirstLSN, t.state.Renumbered, t.state.Swept = 0, 0, 0
	}
	if row.Fresh {
		t.state.FirstLSN = cmp.Or(row.State.FirstLSN, now)
	}
	if !row.HasCheckpoint() {
		t.since = now
	}
	t.based = row.HasCheckpoint() || row.Fresh && established
	if t.based {
		t.cursor, t.state.Publications, t.state.Activity = row.Clone(), row.State.Publications, row.State.Activity
		t.dirty = row.Fresh || row.State.AckedAbove == nil || row.State.Origin != numbered.Origin
		if t.state.AckedAbove == nil {
			t.state.AckedAbove = new(row.Done)
		}
	}
	return t
}

// audit makes a visit due, and a search for late rows.
func (t *table) audit() { t.due, t.sweepDue = true, true }

func (t *table) record() progress.Record {
	return progress.Record{Cursor: &t.cursor, State: t.state, Begun: true, Complete: true}
}

// visit checks a table's numbering, and adds acknowledged rows to its cursor. b may be nil.
func (s *Session) visit(ctx context.Context, t *table, b *batch) (err error) {
	if t.redefined {
		numbered, err := s.db.describe(ctx, t.numbered.Origin.Table)
		if err != nil {
			return err
		}
		t.numbered, t.redefined = numbered, false
	}
	seen, err := s.checkNumbering(ctx, t)
	if err != nil {
		return err
	}
	if b != nil {
		if err := s.addAcked(ctx, t, b); err != nil {
			return err
		}
	}
	if err := s.moveAnchor(ctx, t); err != nil {
		return err
	}
	// A streamed transaction may still be invisible, and so above the snapshot's xmax.
	t.state.Origin, t.state.Verified = t.numbered.Origin, cursor.Horizon{Oldest: seen.Now.Oldest, Next: max(seen.Now.Next, t.state.Verified.Next)}
	if b != nil {
		xid, err := s.db.currentXID(ctx)
		if err != nil {
			return err
		}
		t.state.Verified.Next = xid
	}
	if name := t.numbered.Name.String(); name != t.state.Table {
		t.state.Table, t.dirty = name, true
	}
	if t.cursor.Settled() >= t.state.Predating {
		t.state.Predating = 0
	}
	return s.readActivity(ctx, t)
}

// readActivity refreshes the statistics. Without an anchor, a recovery takes each change that was not stored for a deletion.
func (s *Session) readActivity(ctx context.Context, t *table) error {
	if t.cursor.Anchor != nil && time.Since(t.activityAt) < overviewEvery {
		return nil
	}
	now, err := s.db.activity(ctx, t.numbered)
	if err != nil {
		return err
	}
	before := t.state.Activity
	t.dirty = t.dirty || t.cursor.Anchor == nil && (now.Storage != before.Storage || now.Deleted != before.Deleted)
	t.state.Activity, t.activityAt = now, time.Now()
	return nil
}

// checkNumbering observes the table, and adapts the cursor if its positions are being reused.
func (s *Session) checkNumbering(ctx context.Context, t *table) (*cursor.Observation, error) {
	seen, reset, err := s.db.check(ctx, t)
	switch {
	case err != nil || t.found == nil:
	case !t.based:
		t.rebase(seen.Last)
	case t.found.Fresh:
		err = s.warnAboutOlderRows(ctx, t, t.found.Done)
	}
	if err == nil && reset != nil && !reset.Harmless {
		t.state.Renumbered, err = s.db.currentLSN(ctx)
	}
	if err != nil {
		return nil, err
	}
	t.sweepDue = t.sweepDue || t.found != nil
	wasMixed := t.mixed
	t.vacating = false
	t.found, t.last, t.warning, t.mixed = nil, seen.Last, nil, reset != nil && reset.Mixed
	switch {
	case t.mixed: // the stream is unaffected, but see findUncomparable
		t.reuse, t.warning = reset.Reason, raiseSequence(reset.Reason, t.numbered.Widening.Notice, t.numbered.RaiseSQL())
		t.rebase(seen.Last)
	case reset != nil:
		t.rewind(reset.Resume)
	case wasMixed: // the cursor lacks the rows that were above the sequence
		t.rebase(seen.Last)
	case t.cursor.Anchor != nil && !seen.HasAnchor():
		t.warning = errors.New(progress.AnchorDeleted(t.numbered))
	case t.based && !t.expectsRows() && s.past(s.ledger.confirmed()): // until then, the filter needs the polled positions
		vacated := t.cursor.Vacated()
		err = s.vacate(ctx, t, seen)
		if t.cursor.Vacated() > vacated { // with older statistics, a recovery would take these deletions for evidence of a loss
			t.activityAt = time.Time{}
		}
	}
	return seen, err
}

// rebase discards the cursor. The new one takes every position up to last on trust.
func (t *table) rebase(last int64) {
	t.cursor, t.based, t.unsaved = cursor.Cursor{Done: last}, false, nil
	t.probe = probe{trust: &trust{upTo: last}}
}

// rewind forgets everything above position.
func (t *table) rewind(position int64) {
	t.cursor.Rewind(position)
	t.unsaved, t.dirty, t.stored.Urgent = t.unsaved.Within(1, position), true, true
	if t.trust != nil {
		t.probe = probe{trust: &trust{upTo: min(t.trust.upTo, position)}}
	} else {
		t.probe = probe{}
	}
	if above := t.state.AckedAbove; above != nil {
		t.state.AckedAbove = new(min(*above, position))
	}
}

// maxChecked bounds the rows of one batch that are looked up in the table. An application that
// deletes its events does so all the time.
const maxChecked = 5000

func (s *Session) addAcked(ctx context.Context, t *table, b *batch) error {
	fresh := b.positions.Within(1, t.last) // higher positions predate a reset of the sequence
	if t.based {
		s.warnIfReused(t, fresh)
		absent, err := t.absentAmong(ctx, s.db, fresh.Within(fresh.Max()-maxChecked, t.last))
		if err != nil {
			return err
		}
		t.absent.Add(absent...)
	}
	acked := fresh
	acked.Add(b.replayed.Within(1, t.last)...)
	if len(t.cursor.Skipped.Intersect(acked)) > 0 {
		t.stored.Urgent = true // the skipped ranges are otherwise written with a delay
	}
	t.cursor.AddRows(acked)
	if len(t.unsaved) < maxBatchRanges {
		t.unsaved.Add(acked...)
	}
	t.dirty = t.dirty || len(acked) > 0
	if t.suspect != nil && acked.Contains(t.suspect.position) { // the cursor cannot tell later: it skips pruned rows
		t.suspect = nil
	}

	if b.belowOne {
		t.doubt = fmt.Sprintf("rows are inserted into %s with a %s below 1, which a recovery would not read", t.numbered.Name, s.cfg.Position)
	}
	if b.unnumbered > t.since {
		t.doubt, t.suspect = fmt.Sprintf("the publication omits column %s of %s", s.cfg.Position, t.numbered.Name), nil
		t.unnumbered = true
	}
	return nil
}

func (s *Session) warnIfReused(t *table, positions cursor.Ranges) {
	for _, r := range positions.Within(1, t.cursor.Done) {
		for position := r.Lo; position <= r.Hi; position++ {
			if !t.cursor.Covers(position) || t.unsaved.Contains(position) { // an interrupted visit may have added it
				continue
			}
			if t.reusedLog.Allow(time.Now()) {
				s.cfg.Log.Warn().Stringer("table", t.numbered.Name).Int64("position", position).
					Msg("streamed row has a position that was already delivered; rows that move between partitions are sent again, " +
						"and -verify finds keys that end on an old event")
			}
			return
		}
	}
}

// absentAmong returns the positions of a set that have no visible row.
func (t *table) absentAmong(ctx context.Context, db database, positions cursor.Ranges) (cursor.Ranges, error) {
	if len(positions) == 0 {
		return nil, nil
	}
	unused, err := db.unused(ctx, t.numbered, cursor.Range{Lo: positions[0].Lo, Hi: positions.Max()})
	return positions.Intersect(unused), err
}

// moveAnchor keeps the anchor on the highest covered row. Reuse of a position above it would go unnoticed.
func (s *Session) moveAnchor(ctx context.Context, t *table) error {
	above := cursor.Range{Lo: t.cursor.Vacated() + 1, Hi: t.cursor.Done}
	if t.cursor.Anchor != nil {
		above.Lo = t.cursor.Anchor.Position + 1
	}
	if !t.based || above.Len() <= 0 {
		return nil
	}
	anchor, err := s.db.findAnchor(ctx, t.numbered, above)
	if anchor != nil && t.cursor.Covers(anchor.Position) {
		t.cursor.Anchor, t.dirty = anchor, true
	}
	return err
}

// open returns the positions up to last that are neither covered nor skipped.
func (t *table) open(last int64) cursor.Ranges {
	open := slices.Clone(t.cursor.Gaps)
	open.Add(cursor.Range{Lo: t.cursor.Done + 1, Hi: last})
	return open
}

// raiseSequence is the advice for positions that are reused under a running stream.
func raiseSequence(reason, notice, statement string) error {
	advice := reason + "; once the relay has caught up, raise the sequence above the highest position"
	if notice != "" {
		advice += ". " + notice
	}
	return repair.SQL(errors.New(advice), statement)
}
