package checkpoint

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// The comparison of the tables with the stream never waits. Each round takes it one step further:
//
//  1. Read the sequences. A table whose cursor covers everything up to that value needs no more.
//  2. Find the lowest row that the cursor does not cover, and close the gaps below it.
//  3. Take a barrier. If the stream passes it without that row, the row is missing.
//
// One row is enough, because a missing row becomes the lowest once those before it are acknowledged.

// comparison is the part of that state that all tables share.
type comparison struct {
	writers   cursor.WriterWait
	barrier   pglogrepl.LSN // the session's first
	sampledAt time.Time     // of probe.sample
	targetAt  time.Time     // of probe.target
	bypassed  bool          // a row is missing, and there is no checkpoint to recover from
}

// probe is one table's part.
type probe struct {
	sample int64 // the sequence's value in this round
	target int64 // an earlier sample, which the checkpoint has yet to cover
	lowest int64 // the lowest uncovered row up to sample, or 0

	awaiting bool  // the table's open writers were listed, and have not all ended
	awaited  int64 // a sample from before the open writers were listed
	settled  int64 // no open transaction holds a position up to here

	suspect *suspect
	sweep

	trust      *trust
	unnumbered bool // rows without a position were acknowledged since trust began

	// Acknowledged rows that the table lacked. They count as deleted only after their writers have
	// ended, because a row can be streamed before it is visible.
	absent        cursor.Ranges
	absentAwaited cursor.Ranges
	absentSettled cursor.Ranges
}

// suspect is a row that the stream must carry before it passes the barrier.
type suspect struct {
	position int64
	barrier  pglogrepl.LSN // 0 until the next write
}

// trust covers positions that cannot be compared: those before the first checkpoint, and those of
// rows that are streamed without one. It waits until the stream has passed their writers.
type trust struct {
	upTo    int64
	awaited bool
	settled bool
	barrier pglogrepl.LSN
}

func (p *probe) expectsRows() bool {
	return len(p.absent)+len(p.absentAwaited)+len(p.absentSettled) > 0
}

func (p *probe) needsBarrier() bool {
	return p.suspect != nil && p.suspect.barrier == 0 || p.trust != nil && p.trust.settled && p.trust.barrier == 0
}

func (p *probe) setBarrier(lsn pglogrepl.LSN) {
	if p.suspect != nil && p.suspect.barrier == 0 {
		p.suspect.barrier = lsn
	}
	if p.trust != nil && p.trust.settled && p.trust.barrier == 0 {
		p.trust.barrier = lsn
	}
}

func passed(barrier, acked pglogrepl.LSN) bool { return barrier != 0 && acked >= barrier }

// readSequences marks the tables whose sequence has moved.
func (s *Session) readSequences(ctx context.Context) error {
	tables := s.sorted()
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		oids[i] = t.numbered.SequenceOID
	}
	values, err := s.db.readSequences(ctx, oids)
	if err != nil {
		return err
	}
	for i, t := range tables {
		t.due = t.due || values[i] != t.signal || values[i] == cursor.Unreadable || t.warning != nil || t.vacating
		t.signal = values[i]
	}
	return nil
}

// sample fixes the positions that the next comparison examines. The sequences were read at a time.
func (s *Session) sample(at time.Time) {
	complete := true
	for _, t := range s.tables {
		t.sample = t.last
		t.storePublicationsIfCovered()
		complete = complete && (!t.due || t.failure != nil)
	}
	if complete {
		s.sampledAt = at
	}
}

// compare returns the table and position of a row that the stream did not carry, if there is
// one. The cursors must have the rows that are acknowledged up to acked.
func (s *Session) compare(ctx context.Context, acked pglogrepl.LSN) (missing *table, _ error) {
	if err := s.checkWriters(ctx); err != nil {
		return nil, err
	}
	for _, t := range s.sorted() {
		if t.failure != nil || t.found != nil {
			continue
		}
		if t.suspect != nil && passed(t.suspect.barrier, acked) {
			return t, nil
		}
		t.lowest = 0
		var step func(context.Context, *table) error
		switch {
		case t.trust != nil && passed(t.trust.barrier, acked):
			step = s.coverOnTrust
		case t.trust == nil && (t.cursor.Settled() < t.sample || t.sweeps() || t.searches() || len(t.absentSettled) > 0):
			step = s.probe
		default:
			continue
		}
		if err := s.onTable(ctx, t, func(ctx context.Context) error { return step(ctx, t) }); err != nil {
			return nil, err
		}
	}
	s.noteCoverage()
	return nil, nil
}

// checkWriters notes when the transactions that may hold the awaited positions have ended. It ignores
// the tables that await nothing or have failed, so that a lock on one of them delays no other.
func (s *Session) checkWriters(ctx context.Context) error {
	var awaited []uint32
	for oid, t := range s.tables {
		if t.unnumbered && t.trust == nil {
			t.trust, t.unnumbered = &trust{upTo: t.last}, false
		}
		if t.failure != nil {
			t.await(false)
		} else if !s.writers.Started {
			t.await(t.cursor.Settled() < t.sample || len(t.absent) > 0 || t.trust != nil && !t.trust.settled)
		}
		if t.awaiting {
			awaited = append(awaited, oid)
		}
	}
	if len(awaited) > 0 {
		if ended, err := s.db.writersEnded(ctx, &s.writers, awaited); !ended {
			return err
		}
	}
	s.writers = cursor.WriterWait{}
	for _, t := range s.tables {
		t.writersEnded()
	}
	return nil
}

// await includes the table in the wait for the writers, or excludes it.
func (p *probe) await(included bool) {
	p.absent.Add(p.absentAwaited...)
	p.awaiting, p.absentAwaited = included, nil
	if included {
		p.awaited, p.absentAwaited, p.absent = p.sample, p.absent, nil
	}
	if p.trust != nil {
		p.trust.awaited = included
	}
}

func (p *probe) writersEnded() {
	if !p.awaiting {
		return
	}
	p.settled = p.awaited
	p.absentSettled.Add(p.absentAwaited...)
	p.awaiting, p.absentAwaited = false, nil
	if p.trust != nil {
		p.trust.settled = p.trust.settled || p.trust.awaited
	}
}

// probe looks for rows that the cursor does not cover, and closes the gaps that have none.
func (s *Session) probe(ctx context.Context, t *table) (err error) {
	if err := s.sweepSkipped(ctx, t); err != nil {
		return err
	}
	if t.lowest, err = s.db.lowestRow(ctx, t.numbered, t.open(t.sample).Within(1, t.sample)); err != nil {
		return err
	}
	empty := min(t.settled, t.sample)
	if t.lowest != 0 {
		empty = min(empty, t.lowest-1)
		if t.suspect == nil {
			t.suspect = &suspect{position: t.lowest}
		}
	}
	if empty > t.cursor.Settled() {
		t.cursor.Advance(empty)
		t.cursor.CloseGaps(empty, t.numbered.SkippedLimit())
		t.dirty = true
	}

	deleted, err := t.absentAmong(ctx, s.db, t.absentSettled)
	if err != nil {
		return err
	}
	if len(deleted) > 0 {
		t.doubt = progress.DeletedDoubt(t.numbered.Name)
	}
	t.due, t.absentSettled = t.due || len(t.absentSettled) > 0, nil // a row that has become visible may be the anchor
	return nil
}

func (s *Session) coverOnTrust(ctx context.Context, t *table) error {
	upTo := t.trust.upTo
	skipped, err := s.db.findSkipped(ctx, t.numbered, upTo)
	if err == nil && !t.based && s.cfg.Recover && !s.stream.Snapshotted {
		err = s.warnAboutOlderRows(ctx, t, upTo)
	}
	if err != nil {
		return err
	}
	t.cursor.Done = max(t.cursor.Done, upTo)
	t.cursor.Gaps.RemoveThrough(upTo)
	t.cursor.Skipped.Add(skipped...)
	t.cursor.CloseGaps(upTo, t.numbered.SkippedLimit())
	t.state.AckedAbove, t.trust, t.based, t.dirty, t.stored.Urgent = &upTo, nil, true, true, true
	t.lowest = upTo + 1 // the positions above have not been probed yet
	return s.visit(ctx, t, new(batch))
}

// warnAboutOlderRows counts the rows up to a position that this session has not streamed.
func (s *Session) warnAboutOlderRows(ctx context.Context, t *table, upTo int64) error {
	rows, err := s.db.countRows(ctx, t.numbered, upTo, t.unsaved)
	if err != nil {
		return fmt.Errorf("count the rows of %s that predate the checkpoint: %w", t.numbered.Name, err)
	}
	if rows > 0 {
		s.cfg.Log.Warn().Stringer("table", t.numbered.Name).Int64("rows_before", rows).Bool("count_truncated", rows == maxCounted).
			Msgf("rows that predate the first checkpoint were sent only if the table was published and relayed when they were written; "+
				"check them with -verify, or send them by running outbox-relay with -resend '%s <= %d'", pgsession.Quote(s.cfg.Position), upTo)
	}
	return nil
}

// noteCoverage advances Status.At to the latest sample up to which every row is covered.
func (s *Session) noteCoverage() {
	sample, target := true, true
	for _, t := range s.tables {
		first := int64(math.MaxInt64)
		switch {
		case t.failure != nil: // reported as a problem
		case !t.based || t.found != nil:
			return
		case t.lowest != 0:
			first = t.lowest
		}
		sample, target = sample && first > t.sample, target && first > t.target
	}
	switch {
	case sample:
		s.status.At = s.sampledAt
	case !target:
		return
	case s.targetAt.After(s.status.At):
		s.status.At = s.targetAt
	}
	s.targetAt = s.sampledAt
	for _, t := range s.tables {
		t.target = t.sample
	}
}
