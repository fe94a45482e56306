package start

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/slotguard"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
)

// A new slot lacks the rows that were committed before it. Unless snapshot.mode says what becomes of them, there must be none.

// search is the transaction of a search for the rows that exist now.
var search = pgsession.Tx{ReadOnly: true, LockTimeout: 2 * time.Second}

// undecided reports that the slot may lack existing rows, and that no start has yet sent them or passed over them.
func (f *Facts) undecided() bool {
	marked := f.record.UndecidedSlot
	return marked != 0 && f.record.Limit == 0 && f.Slot != nil && !f.Slot.Active && pglogrepl.LSN(f.Slot.ConfirmedFlushLSN) == marked
}

// readFilled finds the outboxes that have rows, if the start would otherwise pass over them with a new or an undecided slot.
func (s *Session) readFilled(ctx context.Context, f *Facts) error {
	first := &judge{cfg: s.cfg, Facts: f, memory: new(Memory)}
	createsSlot := f.own() == 0 && first.mayMakeSlot() == nil
	if !s.cfg.SnapshotUnset || (!createsSlot && !f.undecided()) {
		return nil
	}
	return search.Run(ctx, s.sql, func(ctx context.Context) (err error) {
		if f.filled, err = f.findFilled(ctx, s.sql); f.filled == nil || !createsSlot {
			return err
		}
		// Another relay may just have created the slot, and the rows may be newer than that.
		slot, err := dbstate.ReadSlot(ctx, s.sql, s.cfg.Slot)
		if slot.State != dbstate.SlotMissing {
			f.filled = nil
		}
		return err
	})
}

func (f *Facts) findFilled(ctx context.Context, conn *pgx.Conn) (filled []dbstate.Name, _ error) {
	tables, err := dbstate.Describe(ctx, conn, relationsOf(f.outboxes()), dbstate.Details{})
	if err != nil {
		return nil, fmt.Errorf("look up the outbox tables: %w", err)
	}
	for _, t := range tables {
		found, err := t.MayHaveRows(ctx, conn, dbstate.AnyRow)
		if err != nil {
			return nil, err
		}
		if found {
			filled = append(filled, t.Name)
		}
	}
	return filled, nil
}

// errSlotLeft ends a start, whose next step would be to stream the slot.
var errSlotLeft = errors.New("if the outbox has unsent rows, drop it before the next start, which would otherwise skip them")

// requireEmptyAtSlot repeats the search, because PostgreSQL creates a slot only after the open transactions have ended,
// and their rows were invisible to the first search. If there are such rows, or no search succeeds, the slot is
// marked as undecided, so that the next start does not stream it without asking.
func (s *Session) requireEmptyAtSlot(ctx context.Context, f *Facts, at pglogrepl.LSN, exported string) error {
	filled, err := s.findFilledAtSlot(ctx, f, exported)
	if err == nil {
		err = progress.RequireSnapshotMode(filled)
	}
	if err == nil {
		return nil
	}
	mark := func(ctx context.Context, conn *pgx.Conn) error { return s.cfg.store().MarkUndecided(ctx, conn, at) }
	if !f.record.Writable || s.onEitherConnection(ctx, mark) != nil {
		return s.dropNewSlot(ctx, at, err)
	}
	s.report.Caution(fmt.Errorf("kept the new replication slot %q, which may lack existing rows; it holds the later events and their WAL "+
		"until a relay streams it, so drop it if you do not start the relay again: %w", s.cfg.Slot, err))
	return err
}

// dropNewSlot is the last resort for a slot that can be neither streamed nor marked. It returns the start's error.
func (s *Session) dropNewSlot(ctx context.Context, at pglogrepl.LSN, cause error) error {
	dropErr := s.onEitherConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return slotguard.Drop(ctx, conn, s.cfg.Slot, slotguard.JustCreatedAt(at))
	})
	if dropErr != nil {
		return errclass.Human.Problem(progress.AboutExistingRows, "the new replication slot %q may lack rows (%s), and could not be dropped (%s); %w",
			s.cfg.Slot, cause.Error(), dropErr.Error(), errSlotLeft)
	}
	s.report.Caution(fmt.Errorf("dropped the new replication slot %q, because snapshot.mode is not set and the slot may lack existing rows; "+
		"any rows that were written and deleted since its creation are not sent: %w", s.cfg.Slot, cause))
	return cause
}

// findFilledAtSlot searches in the snapshot that the slot's creation has exported, which takes another connection and ends
// with the replication connection. Failing that, it searches the present rows. They include every row that dropping
// the slot could save, and if there are none, the drop would only lose the events of rows that writers have since deleted.
// A shutdown ends the retries but no search, so that it does not drop a slot without need.
func (s *Session) findFilledAtSlot(ctx context.Context, f *Facts, exported string) ([]dbstate.Name, error) {
	filled, err := pgsession.Query(context.WithoutCancel(ctx), s.cfg.Dial, readTimeout, func(ctx context.Context, conn *pgx.Conn) ([]dbstate.Name, error) {
		if err := replication.BeginReading(ctx, conn, exported); err != nil {
			return nil, err
		}
		return f.findFilled(ctx, conn)
	})
	if err == nil {
		return filled, nil
	}
	retrying, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		err := s.onEitherConnection(ctx, func(ctx context.Context, conn *pgx.Conn) error {
			return search.Run(ctx, conn, func(ctx context.Context) (err error) {
				filled, err = f.findFilled(ctx, conn)
				return err
			})
		})
		if err == nil || errclass.Of(err) != errclass.Transient || takeoverBackoff.Wait(retrying, attempt) != nil {
			return filled, err
		}
	}
}

// onEitherConnection calls do with the session's own connection, and with a new one if that fails. The own one was idle
// during the slot's creation, and may have been closed. It comes first, because the role may have no connection to spare.
func (s *Session) onEitherConnection(ctx context.Context, do func(context.Context, *pgx.Conn) error) error {
	ctx = context.WithoutCancel(ctx) // a shutdown must not leave the slot behind unchecked
	own, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if do(own, s.sql) == nil {
		return nil
	}
	return pgsession.WithConn(ctx, s.cfg.Dial, readTimeout, do)
}
