package polling

import (
	"cmp"
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// resume continues from a stored row, after checking that it still fits the table's numbering.
// While the table is locked, it fails and can be called again. Once it has succeeded, it does nothing.
// It also succeeds if it withholds the table instead.
func (s *Source) resume(ctx context.Context, o *outbox) error {
	row := o.unresumed
	if row == nil || o.withheld.Load() {
		return nil
	}
	if row.State.Unchecked != nil {
		if err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) error { return s.store.Resume(ctx, s.conn, row) }); err != nil {
			row.Version, row.Owner = o.stored.Version, s.store.Owner // the lease was acquired after the row was loaded
			s.store.StoreRefusal(ctx, s.conn, []progress.Row{*row}, err, o.log)
			return err
		}
	}
	o.Fresh, o.snapshotted, o.begun = row.Fresh, row.State.Snapshotted, !row.Fresh
	o.acked, o.ages.sightings = row.Clone(), s.standbyAges.after(row)
	o.durable = row.State.Durable
	o.durable.FirstStart = s.handover.firstStart
	o.durable.Predating = 0 // polling reads those rows first
	// The row stays fresh until the earlier events of all tables are acknowledged.
	if row.Fresh && !s.asks && !s.cfg.Before {
		o.durable.SkipsRows = true
	}
	if row.Fresh && o.durable.AckedAbove == nil {
		o.durable.AckedAbove = new(row.Done)
	}
	if row.State.Origin.System != "" && row.State.Origin.System != o.numbered.Origin.System {
		o.durable.FirstLSN, o.durable.Renumbered = 0, 0 // they are positions in another server's WAL
	}
	s.identify(ctx, o)
	if row.State.Origin == o.numbered.Origin {
		o.verified, o.head.current = row.State.Verified, row.State.Head
	}
	var seen *cursor.Observation
	var reset *cursor.Reset
	started := time.Now()
	err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		if err := s.withholdIfUndecided(ctx, o, row); err != nil || o.withheld.Load() {
			return err
		}
		if seen, reset, err = row.Check(ctx, s.conn, o.numbered); err != nil {
			return err
		}
		if o.addDescent(row.Descent(o.numbered, seen)); reset != nil {
			return nil
		}
		if !s.handover.hasSlot.Load() {
			o.drawnBeforeSlot = seen.Last
		}
		o.changes.readAt = started
		o.verified, o.changes.last, o.changes.moved = seen.Now, seen.Last, seen.Highest != 0
		vacant := seen.Vacant(&row.Cursor)
		o.acked.Vacate(vacant)
		if err := s.completeState(ctx, o, row.State, seen, row.CoveredUpTo(vacant)); err != nil {
			return err
		}
		o.head.current = cmp.Or(o.head.current, seen.Head(&o.acked))
		o.auditDue = seen.Last != row.Done || !o.vanished.settled() || seen.Unexamined(&o.acked).Len() > 0 || o.descent.rest.Pending()
		return s.warnAboutOlderRows(ctx, o, row)
	})
	if err != nil || o.withheld.Load() {
		return err
	}
	o.read, o.unresumed, o.stored.Urgent = o.acked.Clone(), nil, true
	if o.durable.Repaired {
		s.acceptRepair(ctx, o, seen.Last)
	}
	if reset == nil {
		return nil
	}
	return s.handleReset(ctx, o, reset, seen)
}

// completeState derives from the table what the progress row does not store. pruned is the
// number of delivered rows that were deleted since it was written.
func (s *Source) completeState(ctx context.Context, o *outbox, stored progress.State, seen *cursor.Observation, pruned int64) error {
	activity, err := o.numbered.Activity(ctx, s.conn)
	if err != nil {
		return err
	}
	baseline := activity
	switch stored.Origin {
	case o.numbered.Origin:
		baseline = stored.Activity
		baseline.Deleted += pruned
	case cursor.Origin{}: // a new row, or one without the optional columns
		baseline.Deleted = min(pruned, activity.Deleted)
		skipped, err := o.numbered.FindSkipped(ctx, s.conn, o.acked.Settled())
		if err != nil {
			return err
		}
		o.acked.Skipped.Add(skipped...)
	}
	o.vanished.start(&o.acked, seen.Last, baseline, activity)
	if o.acked.Anchor == nil {
		o.acked.Anchor, err = o.numbered.FindAnchor(ctx, s.conn, cursor.Range{Lo: o.acked.Vacated() + 1, Hi: o.acked.Settled()}, s.cfg.EventColumns)
	}
	return err
}

// cleanupGrace is how long old rows may outlast a reset of the sequence without halting the relay.
const cleanupGrace = time.Second

// awaitCleanup gives a Mixed reset time to become a clean one. setval takes effect at once,
// while a DELETE in the same transaction is visible only after the commit.
func (s *Source) awaitCleanup(ctx context.Context, o *outbox, mixed *cursor.Reset) (reset *cursor.Reset, seen *cursor.Observation, err error) {
	for deadline := time.Now().Add(cleanupGrace); time.Now().Before(deadline) && pinnedsql.Wait(ctx, ctx, cursor.GapEvery) == nil; {
		err = pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
			if seen, err = o.numbered.Observe(ctx, s.conn, &o.read, cursor.Shallow); err == nil {
				reset, err = o.numbered.Check(ctx, s.conn, &o.read, o.verified, seen)
			}
			return err
		})
		if err != nil || reset != nil && !reset.Mixed && !reset.Harmless {
			return reset, seen, err
		}
	}
	return mixed, seen, nil
}

// handleReset rewinds to the first reused position, or halts. Either is stored at once, because
// the evidence disappears when the sequence catches up.
func (s *Source) handleReset(ctx context.Context, o *outbox, reset *cursor.Reset, seen *cursor.Observation) error {
	o.stored.Urgent = true
	if reset.Mixed {
		return s.halt(ctx, o, reset.Reason)
	}
	if !reset.Harmless {
		s.renumber(ctx, o)
	}
	o.changes.moved, o.changes.restarted, o.auditDue = true, false, true
	from := o.read.Done
	s.journal.discard(o)
	o.acked.Rewind(reset.Resume)
	o.read, o.verified = o.acked.Clone(), seen.Now
	o.tracker, o.sweep, o.ages = gapTracker{}, sweep{}, ages{}
	o.head = headWatch{current: seen.Head(&o.read)}
	if reset.Resume < o.descent.stored.From { // the rows that are read again would look like another reset
		o.descent.rest.From, o.descent.stored.From = min(o.descent.rest.From, reset.Resume), reset.Resume
	}
	err := pinnedsql.Pinned(ctx, s.conn, func(ctx context.Context) error {
		activity, err := o.numbered.Activity(ctx, s.conn)
		if err != nil {
			return err
		}
		o.vanished.start(&o.read, seen.Last, activity, activity)
		return s.write(ctx, o)
	})
	if err != nil {
		return err
	}
	o.log.Info().Str("reason", reset.Reason).Int64("from", from).Int64("to", o.read.Done).Msg("progress rewound")
	if !reset.Harmless {
		s.report.NumberedAnew(o.String(), from)
	}
	return nil
}

// halt keeps every relay and the pruner away from the table until an operator repairs it.
func (s *Source) halt(ctx context.Context, o *outbox, reason string) error {
	err := pinnedsql.Pinned(ctx, s.conn, func(ctx context.Context) error {
		if err := s.write(ctx, o); err != nil {
			return err
		}
		return s.store.Halt(ctx, s.conn, &o.stored, reason)
	})
	if err != nil {
		return err
	}
	var numbered *cursor.Table
	err = pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		numbered, err = o.numbered.ForRaise(ctx, s.conn, o.acked.Done)
		return err
	})
	if err != nil {
		return err
	}
	row := &progress.Row{Migrated: o.stored.Migrated, State: o.state()}
	return progress.Misconfigured(s.store.ReusedPositions(numbered, row, reason))
}
