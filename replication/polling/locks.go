package polling

import (
	"context"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// locksEvery is how often the locks are listed while a table has one.
const locksEvery = 200 * time.Millisecond

// tableLock keeps an outbox from being queried. The other tables are polled meanwhile.
type tableLock struct {
	since time.Time
	by    pgsession.Blocker
}

func (o *outbox) locked() bool { return o.lock.Load() != nil }

// available reports whether the table can be queried for new rows.
func (o *outbox) available() bool { return !o.dropped && !o.locked() && o.unresumed == nil }

// isolate returns the error of a table's work, or nil if the table was locked or dropped under it.
func (s *Source) isolate(ctx context.Context, o *outbox, err error) error {
	if !pgsession.IsLockTimeout(err) || s.sendFailed {
		return s.unlessDropped(ctx, o, err)
	}
	o.changes.moved, o.auditDue, s.interrupted = true, true, true
	if err := s.listLocks(ctx); err != nil {
		return err
	}
	if !o.locked() { // a read also updates the progress row
		s.logBlockers(s.store.Blockers(ctx, s.conn))
	}
	return nil
}

// followLocks notices when a locked table is free again.
func (s *Source) followLocks(ctx context.Context) error {
	s.interrupted = slices.ContainsFunc(s.outboxes, (*outbox).locked)
	if !s.interrupted || time.Since(s.locksAt) < locksEvery {
		return nil
	}
	return s.listLocks(ctx)
}

// listLocks covers all tables, so that a migration of many costs one lock timeout.
func (s *Source) listLocks(ctx context.Context) error {
	s.locksAt = time.Now()
	locked, err := cursor.Locked(ctx, s.conn, s.tables())
	if err != nil {
		return err
	}
	for _, o := range s.outboxes {
		by, isLocked := locked[o.OID]
		switch lock := o.lock.Load(); {
		case !isLocked:
			o.lock.Store(nil)
		case lock == nil:
			o.lock.Store(&tableLock{s.locksAt, by})
		default:
			o.lock.Store(&tableLock{lock.since, by})
		}
	}
	return nil
}
