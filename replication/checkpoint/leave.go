package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// Leave is Run for a session that was opened with Stream.Leaving. It returns nil once polling can
// take over. Until then, it calls blocked with what delays that, other than a backlog.
func (s *Session) Leave(ctx context.Context, acked func() pglogrepl.LSN, blocked func(error)) error {
	r := &runner{Session: s, acked: acked, recover: s.recoverUnstreamed}
	var blockedAt time.Time
	return r.loop(ctx, func() bool {
		obstacle, based := errors.Join(s.storeErr, s.setupErr), len(s.tables) > 0
		for _, t := range s.tables {
			obstacle, based = errors.Join(obstacle, t.failure), based && t.based
			if !t.based {
				obstacle = errors.Join(obstacle, t.warning)
			}
		}
		if open := len(s.writers.Left); obstacle == nil && !based && open > 0 {
			obstacle = WritersOpen(open)
		}
		if obstacle != nil {
			blockedAt = time.Now()
			blocked(obstacle)
		}
		// A comparison leaves out the tables that have failed, so only a later one shows whether polling must repeat their newer rows.
		compared := s.bypassed || s.status.At.After(blockedAt)
		return obstacle == nil && based && passed(s.barrier, acked()) && compared
	})
}

// ErrWritersOpen is in every error of WritersOpen.
var ErrWritersOpen = errors.New("transactions that write to the outbox are still open or prepared")

// WritersOpen describes the transactions that a mode switch waits for.
func WritersOpen(transactions int) error {
	return fmt.Errorf("%d %w", transactions, ErrWritersOpen)
}

// visitAll brings every cursor up to date, or fails.
func (s *Session) visitAll(ctx context.Context, acked pglogrepl.LSN) error {
	batches, _ := s.ledger.take(acked, func(oid uint32) bool { return s.tables[oid] != nil })
	for oid, t := range s.tables {
		if batches[oid] == nil && t.found == nil {
			continue
		}
		if err := s.transact(ctx, func(ctx context.Context) error { return s.visit(ctx, t, batches[oid]) }); err != nil {
			return err
		}
	}
	return nil
}

// SwitchToPolling records the mode. Leave must have returned nil, and all of the stream's events must be acknowledged.
func (s *Session) SwitchToPolling(ctx context.Context) error {
	if err := s.visitAll(ctx, unlimited); err != nil {
		return err
	}
	tables := s.sorted()
	for _, t := range tables {
		err := s.transact(ctx, func(ctx context.Context) error { return s.prepareForPolling(ctx, t) })
		if err != nil {
			return err
		}
	}
	writes := writesOf(tables)
	err := s.transact(ctx, func(ctx context.Context) error {
		return s.cfg.store().ReleaseAll(ctx, s.link.conn, writes, progress.Polls)
	})
	if err == nil {
		for _, t := range tables {
			s.cfg.store().Committed(&t.stored)
		}
		s.claimed = false
		s.ledger.allow(unlimited)
	}
	return err
}

func (s *Session) prepareForPolling(ctx context.Context, t *table) error {
	if t.unnumbered || t.trust != nil && t.trust.barrier == 0 {
		if !t.based {
			return pinnedsql.Changed(fmt.Errorf("the sequence of %s was set back during the switch to polling", t.numbered.Name))
		}
		return nil // polling sends these rows again
	}
	if t.trust != nil {
		return s.coverOnTrust(ctx, t)
	}
	if !s.bypassed {
		return nil
	}
	// The newer rows must be sent again, or a key would end on an old event.
	t.state.Bypassed = true
	missing, err := s.db.lowestRow(ctx, t.numbered, t.cursor.Gaps)
	if missing != 0 {
		t.rewind(missing - 1)
	}
	return err
}
