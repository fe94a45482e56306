package checkpoint

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// sweepEvery bounds how often the skipped positions of a busy table are searched for late rows.
const sweepEvery = 10 * time.Second

// sweep is the search for late rows in a table's skipped positions. The wide ranges that pruning leaves may be
// full of dead rows, so each round searches only a part of them. The slot waits for every round.
type sweep struct {
	sweepDue bool
	sweptAt  time.Time

	wideDue    bool          // a sweep has requested another pass over the wide ranges
	unsearched cursor.Ranges // by the current pass
}

func (t *table) sweeps() bool {
	return t.sweepDue && t.suspect == nil && len(t.cursor.Skipped) > 0 && time.Since(t.sweptAt) >= sweepEvery
}

// searches reports whether a step through the wide ranges is due.
func (t *table) searches() bool { return t.suspect == nil && (t.wideDue || len(t.unsearched) > 0) }

// sweepSkipped makes a late row the table's suspect.
func (s *Session) sweepSkipped(ctx context.Context, t *table) error {
	if t.sweeps() {
		narrow, _ := t.cursor.Skipped.Split()
		late, err := s.db.lowestRow(ctx, t.numbered, narrow)
		if err != nil {
			return err
		}
		t.sweptAt, t.sweepDue, t.wideDue = time.Now(), late != 0, true
		if late != 0 {
			t.suspect, t.sweptAt = &suspect{position: late}, time.Time{}
		}
	}
	if !t.searches() {
		return nil
	}
	if len(t.unsearched) == 0 {
		_, t.unsearched = t.cursor.Skipped.Split()
		t.wideDue = false
	}
	// A row that the stream has delivered since the pass began is no longer skipped, and must not become a suspect.
	if t.unsearched = t.cursor.Skipped.Intersect(t.unsearched); len(t.unsearched) == 0 {
		return nil
	}
	late, rest, err := s.db.searchDown(ctx, t.numbered, t.unsearched)
	if err != nil {
		return err
	}
	if t.unsearched = rest; late != 0 {
		t.suspect = &suspect{position: late}
	}
	return nil
}

// vacate starts to watch the positions below the oldest row. After a large cleanup, that takes several visits.
func (s *Session) vacate(ctx context.Context, t *table, seen *cursor.Observation) error {
	t.cursor.Vacate(seen.Vacant(&t.cursor))
	unexamined := seen.Unexamined(&t.cursor)
	if t.vacating = unexamined.Len() > 0; !t.vacating {
		return nil
	}
	last, complete, err := s.db.searchUp(ctx, t.numbered, unexamined)
	if err != nil {
		return err
	}
	t.cursor.Vacate(last)
	// The next session would repeat the search unless its result is stored.
	t.vacating, t.dirty = !complete, true
	return nil
}
