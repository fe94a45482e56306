package polling

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

const (
	// reviewEvery is how often the progress rows are compared with the polled tables.
	reviewEvery = 2 * time.Second
	// surveyEvery is how often tables that have a progress row but are not ready are checked again.
	surveyEvery = 3 * time.Second
)

// readyTables returns the tables that can be polled. It fails if there is none.
func (s *Source) readyTables(ctx context.Context) (*eligibility.Result, error) {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	found, err := eligibility.Outboxes(ctx, s.conn, &s.cfg)
	if err != nil {
		return nil, err
	}
	if len(found.Ready) == 0 {
		return nil, found.Problems
	}
	return found, s.store.CheckHalted(ctx, s.conn, false)
}

// admit starts to poll tables whose progress rows this process has just acquired.
func (s *Source) admit(ctx context.Context, tables []*eligibility.Table, rows map[uint32]*progress.Row) error {
	entries, err := s.overview(ctx)
	if err != nil {
		return err
	}
	joining := make([]*outbox, len(tables))
	for i, t := range tables {
		o := &outbox{Table: *t, log: s.cfg.Log.With().Stringer("table", t).Logger(), stored: progress.NewStoredRow(rows[t.OID])}
		o.unresumed, o.read = rows[t.OID], rows[t.OID].Clone()
		o.purpose = s.purposeOf(rows[t.OID])
		o.changes.writes, o.changes.catalog = entries[t.OID].Writes, entries[t.OID].Catalog
		for _, hazard := range t.Hazards() {
			o.log.Warn().Err(hazard).Msg("the outbox can lose events before they are polled")
		}
		joining[i] = o
	}
	if err := s.describe(ctx, joining...); err != nil {
		return err
	}
	s.setOutboxes(slices.Concat(s.outboxes, joining))
	for _, o := range joining {
		if o.dropped || o.locked() {
			continue
		}
		if err := s.isolate(ctx, o, s.resume(ctx, o)); err != nil {
			return err
		}
		if s.renewalDue() {
			if err := s.keep(ctx); err != nil {
				return err
			}
		}
		s.heard()
	}
	s.heard()
	s.handover.restart()
	s.followPurpose()
	return nil
}

// setOutboxes replaces the list of polled tables. Elements of the previous list must not change.
func (s *Source) setOutboxes(all []*outbox) {
	s.outboxes = all
	s.published.Store(&all)
}

// overview runs in a transaction of its own. That turns JIT off, which the query's estimated cost
// can trigger when there are many tables.
func (s *Source) overview(ctx context.Context) (byTable map[uint32]progress.Entry, err error) {
	err = pinnedsql.OnCatalog(ctx, s.conn, 0, func(ctx context.Context) (err error) {
		byTable, err = s.readOverview(ctx)
		return err
	})
	return byTable, err
}

// readOverview runs in the caller's transaction.
func (s *Source) readOverview(ctx context.Context) (map[uint32]progress.Entry, error) {
	entries, err := s.store.Overview(ctx, s.conn)
	if err != nil {
		return nil, err
	}
	byTable := make(map[uint32]progress.Entry, len(entries))
	for _, e := range entries {
		byTable[e.OID] = e
	}
	return byTable, nil
}

// review follows tables that were added, changed or dropped, and checks that the rows of idle
// tables are still as this process left them.
func (s *Source) review(ctx context.Context) error {
	if time.Since(s.reviewedAt) < min(reviewEvery, cmp.Or(s.cfg.Recheck, reviewEvery)) {
		return nil
	}
	s.reviewedAt = time.Now()
	entries, err := s.overview(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(s.outboxes, func(o *outbox) bool { return entries[o.OID].OID == 0 || entries[o.OID].Dropped }) {
		if err := s.forgetDropped(ctx); err != nil {
			return err
		}
	}
	var altered []*outbox
	for _, o := range s.outboxes {
		e := entries[o.OID]
		if e.Owner != s.cfg.Owner || e.Version != o.stored.Version {
			return progress.ErrLeaseLost
		}
		if e.Writes != o.changes.writes {
			o.suspect()
		}
		if e.Catalog != o.changes.catalog {
			altered = append(altered, o)
		}
		o.stale = o.stale || e.Migrated != o.stored.Migrated
		o.changes.writes, o.changes.catalog, o.stored.Migrated = e.Writes, e.Catalog, e.Migrated
	}
	if err := s.describe(ctx, altered...); err != nil {
		return err
	}
	if s.incomplete = s.hasUnpolled(entries); !s.incomplete || time.Since(s.surveyedAt) < min(surveyEvery, cmp.Or(s.cfg.Recheck, surveyEvery)) {
		return nil
	}
	return s.admitNew(ctx)
}

// hasUnpolled reports whether an existing table has a progress row, but is not polled.
func (s *Source) hasUnpolled(entries map[uint32]progress.Entry) bool {
	polled := slices.Sorted(slices.Values(s.tables()))
	for oid, e := range entries {
		if _, found := slices.BinarySearch(polled, oid); !found && !e.Dropped {
			return true
		}
	}
	return false
}

// admitNew starts to poll the tables that have become ready. The watcher reports the others.
func (s *Source) admitNew(ctx context.Context) error {
	s.surveyedAt = time.Now()
	found, err := s.readyTables(ctx)
	if err != nil {
		return pinnedsql.Changed(err)
	}
	polled := s.tables()
	tables := slices.DeleteFunc(found.Ready, func(t *eligibility.Table) bool { return slices.Contains(polled, t.OID) })
	if len(tables) == 0 {
		s.unacquired.Store(nil)
		return nil
	}
	rows, err := s.take(ctx, tables)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		s.unacquired.Store(tables[0])
		return nil
	}
	s.unacquired.Store(nil)
	for _, t := range tables {
		s.cfg.Log.Info().Stringer("table", t).Msg("polling a new outbox table")
	}
	return s.admit(ctx, tables, rows)
}

func oidsOf(tables []*eligibility.Table) []uint32 {
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		oids[i] = t.OID
	}
	return oids
}

// forgetDropped stops polling the tables that no longer exist. Their events in flight are still sent.
func (s *Source) forgetDropped(ctx context.Context) error {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	dropped, err := progress.Dropped(ctx, s.conn, s.tables())
	if len(dropped) == 0 {
		return err
	}
	var left []*outbox
	for _, o := range s.outboxes {
		if o.dropped = slices.Contains(dropped, o.OID); !o.dropped {
			left = append(left, o)
			continue
		}
		o.log.Warn().Err(s.store.DroppedRows()).Msg("the outbox table was dropped, and is no longer polled")
		if unread := o.changes.last - o.read.Done; unread > 0 {
			s.report.Vanished(o.String(), unread)
		}
	}
	s.setOutboxes(left)
	if len(left) == 0 {
		return pinnedsql.Changed(errors.New("every outbox table was dropped"))
	}
	s.renewedAt = time.Time{} // the row that carries the lease may be deleted at any moment
	return s.tidy(ctx)
}

// unlessDropped returns the error of a table's work, or nil if the table was dropped under it.
func (s *Source) unlessDropped(ctx context.Context, o *outbox, err error) error {
	if err == nil || s.sendFailed || errclass.Reason(err) != pinnedsql.ReasonChanged {
		return err
	}
	if s.forgetDropped(ctx) != nil || !o.dropped {
		return err
	}
	return nil
}
