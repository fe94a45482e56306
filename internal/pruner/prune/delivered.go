package prune

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// searchRest is how many times the duration of a search of the pruned positions a daemon waits before the next one.
const searchRest = 10

// prunedSearch is a pass's search for late rows in the positions that were pruned earlier. A mark would call
// such a row delivered, so it needs a complete search. Dead rows can make that take minutes.
type prunedSearch struct {
	resting bool            // the last search was too recent for another
	skipped bool            // so this pass must not add a mark
	cleared map[string]bool // the relays for which it has found no row
	took    time.Duration
}

// deliveredBy reports whether a relay with a progress row has delivered every row of the transactions
// below horizon. The result is no proof if it sets s.search.skipped.
func (s *pass) deliveredBy(ctx context.Context, relay string, horizon proof.XID) (done bool, err error) {
	var unsearched cursor.Ranges
	err = s.transact(ctx, func(ctx context.Context) (err error) {
		done, unsearched, err = s.cfg.Progress.Delivered(ctx, s.conn, s.table, relay, horizon)
		return err
	})
	if err != nil || !done || len(unsearched) == 0 || s.search.cleared[relay] {
		return done, err
	}
	if s.search.resting {
		s.search.skipped = true
		return true, nil
	}
	began := time.Now()
	if found, err := s.hasRowBefore(ctx, unsearched, horizon); found || err != nil {
		return false, err
	}
	s.search.cleared[relay] = true
	if s.search.took += time.Since(began); !s.cfg.Once {
		s.nextSearch[s.table.String()] = time.Now().Add(searchRest * s.search.took)
	}
	return true, nil
}

// hasRowBefore searches positions for a row of a transaction below horizon. Those transactions
// have ended, so none of their rows can appear in a position that an earlier step has searched.
func (s *pass) hasRowBefore(ctx context.Context, among cursor.Ranges, horizon proof.XID) (bool, error) {
	for pace := newPacer(); len(among) > 0; {
		var found int64
		err := s.byPosition(ctx, func(ctx context.Context) (err error) {
			found, among, err = s.positions().SearchDown(ctx, s.conn, among, horizon.Before())
			return err
		})
		if found != 0 || err != nil {
			return found != 0, err
		}
		if err := pace.step(ctx, backoff.Sleep); err != nil {
			return false, err
		}
	}
	return false, nil
}
