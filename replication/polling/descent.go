package polling

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication"
)

// descent follows a table's cursor.Descent.
type descent struct {
	rest cursor.Descent
	// stored is the search as it began. The next leader needs it until the positions that it has found empty are stored.
	stored   cursor.Descent
	lastStep uint64 // of the journal, after the search's latest step
}

func (o *outbox) addDescent(d cursor.Descent) {
	if d.Pending() {
		o.descent.rest, o.descent.stored = o.descent.rest.Join(d), o.descent.stored.Join(d)
		o.auditDue, o.stale = true, true
	}
}

// beginDescent takes the first step of the search that an observation leaves to do, which is usually the only one.
// It reports false if positions were reused.
func (s *Source) beginDescent(ctx context.Context, o *outbox, seen *cursor.Observation, h replication.Handler) (valid bool, _ error) {
	rest, valid, err := s.descend(ctx, o, o.numbered.Descend, seen.Descent(&o.read, o.verified), seen, h)
	o.addDescent(rest)
	return valid, err
}

// continueDescent takes the next step, if there is one. It reports false if positions were reused.
func (s *Source) continueDescent(ctx context.Context, o *outbox, seen *cursor.Observation, h replication.Handler) (valid bool, _ error) {
	d := &o.descent
	if d.rest.Pending() {
		take := o.numbered.DescendFar
		if seen.Unexamined(&o.read).Len() > 0 { // searchVacant crosses the same positions from below
			take = o.numbered.Descend
		}
		rest, valid, err := s.descend(ctx, o, take, d.rest, seen, h)
		if !valid {
			return false, err
		}
		d.rest, d.lastStep = rest, o.lastStep
	}
	if d.stored.Pending() && !d.rest.Pending() && s.journal.settled >= d.lastStep {
		*d, o.unwritten, o.stored.Urgent = descent{}, true, true
	}
	o.auditDue = o.auditDue || d.stored.Pending()
	return true, nil
}

type descentStepper func(context.Context, *pgx.Conn, *cursor.Cursor, cursor.Descent) (cursor.DescentStep, error)

func (s *Source) descend(ctx context.Context, o *outbox, take descentStepper, d cursor.Descent,
	seen *cursor.Observation, h replication.Handler,
) (rest cursor.Descent, valid bool, _ error) {
	if !d.Pending() {
		return rest, true, nil
	}
	var step cursor.DescentStep
	err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		step, err = take(ctx, s.conn, &o.read, d)
		return err
	})
	switch {
	case err != nil:
		return rest, false, err
	case step.Reset != nil:
		return rest, false, s.handleReset(ctx, o, step.Reset, seen)
	case s.handover.lsn != 0 && step.Rest.Pending(): // the search could not record its results; see notePruned
		return rest, false, errPrunedDuringSwitch(o)
	case s.handover.lsn != 0:
		return rest, true, nil
	}
	err = s.watchPruned(o, step.Pruned, h)
	return step.Rest, err == nil, err
}

// awaitsDescent reports that the switch to replication must not begin yet. Only resume can tell whether a search is needed.
func (o *outbox) awaitsDescent() bool {
	return !o.dropped && (o.descent.rest.Pending() || o.unresumed != nil && !o.locked())
}

func errPrunedDuringSwitch(o *outbox) error {
	return pinnedsql.Changed(fmt.Errorf("the newest rows of %s were deleted during the switch to replication", o))
}
