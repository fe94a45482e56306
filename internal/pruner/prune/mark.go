package prune

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

const (
	// marksPer is how many marks a retention is divided by: rows go late by at most that part.
	marksPer = 50
	// slotLag is the reason of a mark that was not made because the slots did not get there in time. What was proven before stays proven.
	slotLag = "slot_lag"
)

// confirmPoll paces the checks of a relay that has not confirmed yet; it normally does within a second.
var confirmPoll = backoff.Policy{Initial: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// goal is what the relays must confirm.
type goal struct {
	catalog.Moment
	end pglogrepl.LSN // the commits below the horizon end here at the latest; 0 if no slot is awaited
}

// mark brings the ledgers up to now: for a pass that is neither late nor failed afterwards, everything committed before is proven,
// unless it has skipped the search of the pruned positions.
// The order of its steps is the proof; package proof says why. An error concerns all outbox tables.
func (r *round) mark(ctx context.Context) error {
	if err := r.collectEvidence(ctx); err != nil || len(r.outboxes()) == 0 {
		return err
	}
	fresh, err := query(ctx, &r.session, catalog.FreshXID)
	if err != nil {
		return err
	}
	goal, err := r.setGoal(ctx)
	if err != nil {
		return err
	}
	for _, s := range r.outboxes() {
		s.reportBreaks(s.ledger.Begin(s.evidence, fresh))
		s.now = goal.At
	}
	if err := r.transact(ctx, r.reportOldestWriter); err != nil {
		return err
	}
	if err := r.describeNumbering(ctx); err != nil {
		return err
	}
	if err := r.await(ctx, goal); err != nil {
		return err
	}
	after, err := r.viewCatalog(ctx, false)
	if err != nil {
		return err
	}
	r.each(ctx, r.outboxes(), func(s *pass, ctx context.Context) error { return s.finishMark(ctx, after, goal) })
	return nil
}

// collectEvidence gives each pass its evidence. Apart from a slot's stamp, it changes nothing.
func (r *round) collectEvidence(ctx context.Context) error {
	if len(r.outboxes()) == 0 {
		return nil
	}
	before, err := r.viewCatalog(ctx, !r.cfg.DryRun)
	if err != nil {
		return err
	}
	r.each(ctx, r.outboxes(), func(s *pass, ctx context.Context) (err error) {
		if s.evidence, err = s.collect(before); err != nil || len(s.progress) == 0 {
			return err
		}
		return s.table.CheckPositions(s.conn.Config().User)
	})
	return nil
}

// setGoal takes a snapshot, and then, if a slot is awaited, the end of the WAL.
func (r *round) setGoal(ctx context.Context) (g goal, err error) {
	if g.Moment, err = query(ctx, &r.session, catalog.Now); err != nil {
		return g, err
	}
	if !slices.ContainsFunc(r.outboxes(), func(s *pass) bool { return len(s.progress) < len(r.cfg.Slots) }) {
		return g, nil
	}
	wal, err := query(ctx, &r.session, catalog.ReadWAL)
	if err != nil {
		return g, err
	}
	g.end = wal.Inserted
	// The end of the WAL may lie behind the header of a page on which nothing was written yet, where no record ends. This writes one.
	_, err = query(ctx, &r.session, catalog.FreshXID)
	return g, err
}

// describeNumbering describes the tables whose proof depends on a progress row.
func (r *round) describeNumbering(ctx context.Context) error {
	var tables []*catalog.Table
	for _, s := range r.outboxes() {
		if len(s.progress) > 0 {
			tables = append(tables, s.table)
		}
	}
	if len(tables) == 0 {
		return nil
	}
	err := r.transact(ctx, func(ctx context.Context) error { return r.cfg.Progress.Describe(ctx, r.conn, tables) })
	if !r.conn.IsClosed() {
		return nil // each pass then describes its own table, and fails alone
	}
	return err
}

// await waits until each pass has seen its relays reach the goal, is late, or has failed.
func (r *round) await(ctx context.Context, g goal) error {
	began := time.Now()
	pending := r.outboxes()
	for attempt := 1; ; attempt++ {
		waited := time.Since(began)
		v, err := r.viewRelays(ctx, false)
		if err != nil {
			return err
		}
		r.each(ctx, pending, func(s *pass, ctx context.Context) error { return s.checkRelays(ctx, v, g, waited) })
		pending = slices.DeleteFunc(pending, func(s *pass) bool { return s.err != nil || s.late == nil })
		if len(pending) == 0 || waited >= r.cfg.ConfirmTimeout {
			return nil
		}
		if confirmPoll.Wait(ctx, attempt) != nil {
			return ctx.Err()
		}
	}
}

// checkRelays sets s.seen, and s.late unless every relay has reached the goal.
func (s *pass) checkRelays(ctx context.Context, v *view, g goal, waited time.Duration) (err error) {
	s.late = nil
	if s.seen, err = s.sight(v); err != nil {
		return err
	}
	var late []string
	for _, name := range s.cfg.names() {
		done := s.seen[name].Confirmed >= g.end
		if s.seen[name].Stamp == proof.Polls {
			done, err = s.deliveredBy(ctx, name, g.Horizon)
		}
		if errclass.Reason(err) == catalog.ReasonUntrusted { // the relay may resolve it
			s.late = err
			return nil
		}
		if err != nil {
			return err
		}
		if !done {
			late = append(late, name)
		}
	}
	if late != nil {
		s.late = errclass.Transient.Problem(slotLag, "relay %s has not confirmed what was committed %s ago: it is down, lagging or blocked. "+
			"Only rows with earlier proof of delivery are deleted", strings.Join(late, ", "), waited.Round(time.Millisecond))
	}
	return nil
}

// errInterrupted is an ordinary event, such as a relay's first start, after which the next pass works.
var errInterrupted = errors.New("changed during the pass")

// sameSource reports whether both sightings are of a slot, or both of a progress row.
func sameSource(a, b proof.Sighting) bool {
	return (a.Stamp == proof.Polls) == (b.Stamp == proof.Polls)
}

// finishMark records the goal in the ledger if the relays have reached it, and the evidence has not changed meanwhile.
func (s *pass) finishMark(ctx context.Context, v *view, g goal) error {
	if s.late != nil || s.search.skipped {
		return nil
	}
	after, err := s.collect(v)
	if err != nil {
		return err
	}
	if !after.Same(s.evidence) || !maps.EqualFunc(s.seen, s.evidence.Slots, sameSource) {
		return errclass.Transient.Problem("changed", "table %s, its publication or the relay's starting position %w", s.table.Name, errInterrupted)
	}
	if broken := s.ledger.Finish(s.seen, g.Horizon, g.At, s.cfg.Retention/marksPer); broken != nil {
		return errclass.Transient.Problem("changed", "replication slot %s may have been recreated during the pass", strings.Join(broken, ", "))
	}
	return s.boundMark(ctx)
}
