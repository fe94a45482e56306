package checkpoint

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

const (
	overviewEvery = 2 * time.Second
	surveyEvery   = 10 * time.Second
)

// catalog is what a Session knows about the outbox tables as a whole. Its cost does not grow
// with idle tables, beyond a few statements that list them.
type catalog struct {
	ready        map[uint32]*eligibility.Table
	publications map[uint32]string
	setupErr     error // why other tables cannot be tracked
	surveyedAt   time.Time
	sought       map[uint32]bool // the tables for which joinStreamed has made a survey

	listed     map[uint32]bool // the tables that had a progress row at the last overview
	doubts     []string        // stored in those rows
	overviewAt time.Time
	audits     int
}

func (s *Session) onCatalog(ctx context.Context, read func(context.Context) error) error {
	return s.cfg.store().Explain(ctx, s.link.conn, pinnedsql.OnCatalog(ctx, s.link.conn, lockTimeout, read))
}

// survey finds the tables that can be tracked.
func (s *Session) survey(ctx context.Context) error {
	s.surveyedAt = time.Now()
	err := s.onCatalog(ctx, func(ctx context.Context) error {
		found, err := eligibility.Outboxes(ctx, s.link.conn, &s.cfg.Config)
		if err != nil {
			return err
		}
		s.ready, s.setupErr = make(map[uint32]*eligibility.Table), found.Problems
		for _, t := range found.Ready {
			s.ready[t.OID] = t
		}
		return nil
	})
	if errclass.Reason(err) == repair.ReasonNoTable {
		s.ready, s.setupErr = nil, err
		return nil
	}
	if err != nil {
		return err
	}
	// This query reads by key, which only the settings of transact enforce in a small catalog.
	return s.transact(ctx, func(ctx context.Context) (err error) {
		s.publications, err = dbstate.PublicationVersions(ctx, s.link.conn, slices.Collect(maps.Keys(s.ready)))
		return err
	})
}

// SetupErr returns why some outbox tables cannot be tracked, or nil.
func (s *Session) SetupErr() error { return s.setupErr }

// join starts and ends the tracking of tables, as the last survey requires.
func (s *Session) join(ctx context.Context) error {
	left := false
	for oid, t := range s.tables {
		if s.ready[oid] == nil {
			left = true
			s.ledger.putBack(oid, &batch{replayed: t.unsaved})
			delete(s.tables, oid)
			s.gate.withoutOlderRows.Delete(oid)
		} else {
			t.notePublications(s.publications[oid])
		}
	}
	tidyNow := s.tidyLater && s.past(s.ledger.confirmed())
	if len(s.tables) == len(s.ready) && !left && !tidyNow {
		return nil
	}
	if _, err := s.own(ctx, false); err != nil {
		return err
	}
	rows, err := s.load(ctx)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(r progress.Row) bool { return s.ready[r.OID] == nil || s.tables[r.OID] != nil })
	return s.transact(ctx, func(ctx context.Context) error { return s.track(ctx, rows) })
}

// joinStreamed starts to track a new table as soon as the stream sends its rows, without waiting for the next overview. The slot is
// about to pass those rows, and the next start would take them for missing if no checkpoint had them.
// It reports whether it has looked for such a table.
func (s *Session) joinStreamed(ctx context.Context) (looked bool, _ error) {
	due := false
	for oid := range s.ledger.unstoredTables() {
		if s.tables[oid] == nil && !s.sought[oid] {
			s.sought[oid], due = true, true
		}
	}
	if !due || !s.tracksRows() {
		return false, nil
	}
	if err := s.survey(ctx); err != nil {
		return true, err
	}
	return true, s.join(ctx)
}

func (s *Session) track(ctx context.Context, rows []progress.Row) error {
	described, err := cursor.DescribeAll(ctx, s.link.conn, s.cfg.Position, progress.OIDs(rows))
	if err != nil {
		return err
	}
	now, err := pinnedsql.CurrentLSN(ctx, s.link.conn)
	if err != nil {
		return err
	}
	// A table that joins a relay with a checkpoint is compared with the stream from its first row.
	established := s.checkpointed || slices.ContainsFunc(s.sorted(), func(t *table) bool { return t.based })
	running := len(s.tables) > 0
	for _, row := range rows {
		if row.Owner != s.cfg.Owner {
			return progress.ErrLeaseLost
		}
		// The first checkpoint would take this table's rows on trust, which only the operator may choose. A relay that has
		// started with the table, or has streamed one of its events, has that choice.
		if running && row.State.JoinedEarly > 0 && !s.sought[row.OID] {
			continue
		}
		if row.State.Predating == 0 {
			s.gate.withoutOlderRows.Store(row.OID, true)
		}
		if numbered := described[row.OID]; numbered != nil {
			t := newTable(&row, numbered, established, now)
			t.notePublications(s.publications[row.OID])
			s.tables[row.OID] = t
		}
	}
	return nil
}

// sorted returns the tracked tables in a fixed order.
func (s *Session) sorted() []*table {
	tables := make([]*table, 0, len(s.tables))
	for _, oid := range slices.Sorted(maps.Keys(s.tables)) {
		tables = append(tables, s.tables[oid])
	}
	return tables
}

// watchCatalog follows the progress rows and the catalog, and marks the tables that need a visit.
func (s *Session) watchCatalog(ctx context.Context) error {
	if time.Since(s.overviewAt) < overviewEvery {
		return nil
	}
	s.overviewAt = time.Now()
	var entries []progress.Entry
	err := s.onCatalog(ctx, func(ctx context.Context) (err error) {
		entries, err = s.cfg.store().Overview(ctx, s.link.conn)
		return err
	})
	if err != nil {
		return err
	}
	changed, err := s.noteOverview(entries)
	if err != nil || !changed && time.Since(s.surveyedAt) < surveyEvery {
		return err
	}
	if tables := s.sorted(); len(tables) > 0 { // statistics can be lost or turned off
		s.audits++
		tables[s.audits%len(tables)].audit()
	}
	if err := s.survey(ctx); err != nil {
		return err
	}
	return s.join(ctx)
}

// noteOverview reports whether the set of tables, or the definition of one, has changed.
func (s *Session) noteOverview(entries []progress.Entry) (changed bool, _ error) {
	listed := make(map[uint32]bool, len(entries))
	s.doubts = nil
	for _, e := range entries {
		if e.Dropped {
			continue
		}
		listed[e.OID] = true
		if e.Doubt != "" {
			s.doubts = append(s.doubts, e.Doubt)
		}
		t := s.tables[e.OID]
		if t == nil {
			continue
		}
		if e.Owner != s.cfg.Owner || e.Version != t.stored.Version {
			return false, progress.ErrLeaseLost
		}
		if e.Catalog != t.entry.Catalog && t.entry.Catalog != "" {
			changed, t.redefined = true, true
		}
		if t.redefined || e.Writes != t.entry.Writes && t.entry.Catalog != "" {
			t.audit()
		}
		t.entry = e
	}
	changed = changed || !maps.Equal(listed, s.listed)
	s.listed = listed
	return changed, nil
}

// problem returns why a lost slot could not be recovered now or, without recovery, why a replaced
// one could not be detected. It is nil if there is no such reason.
func (s *Session) problem() error {
	var notStored error
	if s.storeErr != nil {
		notStored = errors.Join(errNotStored, s.storeErr)
	}
	if !s.cfg.Recover {
		return notStored
	}
	problems := []error{s.setupErr, notStored}
	for _, doubt := range s.doubts {
		problems = append(problems, s.cfg.store().DoubtError(doubt))
	}
	for _, t := range s.sorted() {
		if !t.dropped && (!t.based || !pgsession.IsLockTimeout(t.failure)) { // a recovery would wait for a locked table
			problems = append(problems, t.failure, t.warning)
		}
	}
	return errors.Join(problems...)
}

var errNotStored = errors.New("progress cannot be stored; events are still relayed")
