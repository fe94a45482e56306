package prune

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// lockSpace keeps the pruner's advisory locks apart from others': the letters obpr, above a table's OID.
const lockSpace = 0x6f627072 << 32

// maxLockedPause is the longest pause between two batches for which the pruner keeps a table's lock.
const maxLockedPause = time.Second

// errTaken ends a pass in favor of another pruner's.
var errTaken = errors.New("another pruner is processing the table")

func (s *pass) lockKey() int64 { return int64(lockSpace) | int64(s.table.OID) }

// exclusively runs do unless another pruner is processing the table. The lock is held for one
// table at a time, because PostgreSQL's lock table is small and shared with the application.
func (s *pass) exclusively(ctx context.Context, do func(context.Context) error) error {
	err := s.lockTable(ctx)
	if err == nil {
		err = cmp.Or(do(ctx), s.unlockTable(ctx))
	}
	if errors.Is(err, errTaken) {
		return nil
	}
	return err
}

// pause waits between two batches. It fails with errTaken if another pruner has continued meanwhile.
func (s *pass) pause(ctx context.Context, d time.Duration) error {
	if d <= maxLockedPause {
		return backoff.Sleep(ctx, d)
	}
	if err := s.unlockTable(ctx); err != nil {
		return err
	}
	if err := backoff.Sleep(ctx, d); err != nil {
		return err
	}
	return s.lockTable(ctx)
}

// lockTable keeps other pruners from duplicating this pass. While it holds the lock, the server
// ends the session if it is idle for too long, so that a frozen pruner does not keep the others out.
//
// Behind a pooler, a session lock would never be released. The lock then ends with the transaction,
// so passes may overlap. That is safe: each pruner's copy of the ledger holds only what was observed,
// whichever copy is saved last.
func (s *pass) lockTable(ctx context.Context) error {
	direct := pgsession.Direct(s.conn.PgConn())
	sql := `SELECT pg_catalog.pg_advisory_xact_lock($1)`
	if direct {
		sql = `SELECT pg_catalog.pg_advisory_lock($1), ` + pgsession.IdleSessionSQL(pgsession.IdleLimit)
	}
	err := s.exec(ctx, sql, s.lockKey())
	s.locked = direct && err == nil
	s.updateStatus(func(t *TableStatus) { t.Waiting = isLocked(err) })
	switch {
	case isLocked(err):
		s.log.Info().Stringer("table", s.table.Name).Stringer("holder", pgsession.AdvisoryBlockers(ctx, s.conn, s.lockKey())).
			Msg("skipping table: another pruner is processing it")
		return errTaken
	case err != nil:
		return fmt.Errorf("acquire the advisory lock for %s: %w", s.table.Name, err)
	}
	return nil
}

func (s *pass) unlockTable(ctx context.Context) error {
	if !s.locked {
		return nil
	}
	s.locked = false
	if err := s.exec(ctx, `SELECT pg_catalog.pg_advisory_unlock($1), `+pgsession.IdleSessionSQL(0), s.lockKey()); err != nil {
		return fmt.Errorf("release the advisory lock for %s: %w", s.table.Name, err)
	}
	return nil
}

// nameBlockers adds to a lock timeout the backends that lock the table or its row in the state table.
func (s *pass) nameBlockers(ctx context.Context, err error) error {
	if !isLocked(err) || s.table == nil || errors.Is(err, s.held) {
		return err
	}
	blockers := pgsession.TableBlockers(ctx, s.conn, s.table.SQL(), pgsession.RowExclusive)
	if len(blockers) == 0 && !s.target.inbox {
		blockers = pgsession.RowBlockers(ctx, s.conn, s.cfg.State.SQL(), "name = $1", s.table.String())
	}
	if len(blockers) == 0 && !s.target.inbox {
		blockers = pgsession.TableBlockers(ctx, s.conn, s.cfg.Progress.Table.SQL(), pgsession.AccessShare)
	}
	return blockers.Explain(err)
}
