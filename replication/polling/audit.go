package polling

import (
	"cmp"
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication"
)

const (
	// auditEvery is the shortest interval between two audits of a table, and the period of the rotation.
	auditEvery = time.Second
	// rotationStep is the number of tables that are audited in each period without a sign of change.
	rotationStep = 4
	// auditShare limits auditing to about one part in this many of the relay's time.
	auditShare = 4
)

// auditor spreads the audits over the rounds, so that they delay no event for long.
type auditor struct {
	next      int // index of the table to consider first
	rotation  int // index of the next table in the rotation
	rotatedAt time.Time
	endedAt   time.Time
}

// auditDue audits the tables that may have changed in a way that no new row reveals.
func (s *Source) auditDue(ctx context.Context, h replication.Handler) error {
	a, all, started := &s.auditor, s.outboxes, time.Now()
	every := min(auditEvery, cmp.Or(s.cfg.Recheck, auditEvery))
	if started.Sub(a.rotatedAt) >= every {
		a.rotatedAt = started
		for range rotationStep {
			a.rotation = (a.rotation + 1) % len(all)
			all[a.rotation].suspect()
		}
	}
	budget := min(started.Sub(a.endedAt), every) / auditShare
	defer func() { a.endedAt = time.Now() }()
	for range all {
		a.next = (a.next + 1) % len(all)
		o := all[a.next]
		if !o.auditDue || !o.available() || o.changes.unreadableFor() > 0 || started.Sub(o.auditedAt) < every {
			continue
		}
		o.auditDue, o.auditedAt = false, started
		if err := s.isolate(ctx, o, s.audit(ctx, o, h)); err != nil || time.Since(started) >= budget {
			return err
		}
	}
	return nil
}

// audit validates a table, and accounts for positions that have no row. It requests the next audit
// until nothing is left to settle.
func (s *Source) audit(ctx context.Context, o *outbox, h replication.Handler) error {
	if s.typesOutdated(o) {
		if err := s.describe(ctx, o); err != nil {
			return err
		}
	}
	var activity cursor.Activity
	var seen *cursor.Observation
	err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		if activity, err = o.numbered.Activity(ctx, s.conn); err == nil {
			seen, err = o.numbered.Observe(ctx, s.conn, &o.read, cursor.Shallow)
		}
		return err
	})
	if err != nil {
		return err
	}
	valid, err := s.validate(ctx, o, seen, h)
	if valid {
		valid, err = s.continueDescent(ctx, o, seen, h)
	}
	if !valid {
		o.auditDue = true
		return err
	}
	head, baseline := o.head.current, o.vanished.baseline
	if err := s.advanceHead(ctx, o, seen); err != nil {
		return err
	}
	caughtUp, err := s.searchVacant(ctx, o, seen, h)
	if err != nil {
		return err
	}
	if caughtUp && !o.descent.rest.Pending() { // until then, pruned rows would count as evidence that events were deleted
		if err := s.explainDeletions(ctx, o, activity); err != nil {
			return err
		}
		s.reportVanished(o, seen.Last, activity)
	}
	o.stale = o.stale || head != o.head.current || baseline != o.vanished.baseline
	o.auditDue = o.auditDue || !o.vanished.settled() || seen.Last != o.read.Done
	o.changes.moved = o.changes.moved || seen.Highest != 0
	o.changes.restarted = o.changes.last == 0 && seen.Last == o.read.Done
	if seen.Highest == 0 && seen.Last > o.read.Done {
		if err := s.note(entry{of: o, at: seen.Last, kind: advanced}, h); err != nil {
			return err
		}
	}
	return s.warnAboutUnnumbered(ctx, o, activity)
}

// validate reports whether the table still has the definition and the numbering that the
// Source assumes. If not, it adapts the Source or returns an error.
func (s *Source) validate(ctx context.Context, o *outbox, seen *cursor.Observation, h replication.Handler) (bool, error) {
	if seen.Definition != o.numbered.Definition {
		if err := s.describe(ctx, o); err != nil {
			return false, err
		}
		return false, s.announce(o, h)
	}
	reset, err := s.findReset(ctx, o, seen)
	if err != nil {
		return false, err
	}
	if reset != nil && reset.Mixed {
		if reset, seen, err = s.awaitCleanup(ctx, o, reset); err != nil {
			return false, err
		}
	}
	if reset != nil {
		return false, s.handleReset(ctx, o, reset, seen)
	}
	if err := s.notePruned(o, seen, h); err != nil {
		return false, err
	}
	if valid, err := s.beginDescent(ctx, o, seen, h); !valid {
		return false, err
	}
	o.verified = seen.Now
	o.ages.sample(max(seen.Highest, o.read.Done), &o.acked, time.Now())
	return true, nil
}

func (s *Source) findReset(ctx context.Context, o *outbox, seen *cursor.Observation) (reset *cursor.Reset, err error) {
	if seen.Fits(&o.read, o.verified) {
		return nil, nil
	}
	err = pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		reset, err = o.numbered.Check(ctx, s.conn, &o.read, o.verified, seen)
		return err
	})
	return reset, err
}

// notePruned starts to watch the positions whose rows were deleted after their delivery.
func (s *Source) notePruned(o *outbox, seen *cursor.Observation, h replication.Handler) error {
	if s.handover.lsn != 0 { // the stream recognizes later commits only by their covered positions
		return nil
	}
	if err := s.watchPruned(o, seen.Pruned(&o.read), h); err != nil {
		return err
	}
	return s.vacate(o, seen.Vacant(&o.read), h)
}

func (s *Source) watchPruned(o *outbox, positions cursor.Ranges, h replication.Handler) error {
	for _, r := range positions {
		o.vanished.rowsPruned(r.Len())
		if err := s.note(entry{of: o, from: r.Lo, at: r.Hi, kind: pruned}, h); err != nil {
			return err
		}
	}
	return nil
}

// searchVacant continues notePruned beyond the positions that the observation has examined, by one
// step. It reports whether it has reached the oldest row.
func (s *Source) searchVacant(ctx context.Context, o *outbox, seen *cursor.Observation, h replication.Handler) (complete bool, _ error) {
	unexamined := seen.Unexamined(&o.read)
	if unexamined.Len() <= 0 || s.handover.lsn != 0 {
		return true, nil
	}
	var last int64
	err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		last, complete, err = o.numbered.SearchUp(ctx, s.conn, unexamined)
		return err
	})
	if err != nil {
		return false, err
	}
	return complete, s.vacate(o, last, h)
}

// vacate notes that the table has no row up to last.
func (s *Source) vacate(o *outbox, last int64, h replication.Handler) error {
	if last <= o.read.Vacated() {
		return nil
	}
	o.vanished.rowsPruned(o.read.CoveredUpTo(last))
	return s.note(entry{of: o, at: last, kind: vacated}, h)
}
