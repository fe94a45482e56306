package prune

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

// view is the state of the relays and the catalog at one point of a round, for all tables.
type view struct {
	server   catalog.Server
	progress catalog.ProgressRows
	tracking map[string]bool // relays that keep a current progress row for some table of the round

	// These are read only if the proof of some table depends on a slot.
	wal     catalog.WAL
	slots   map[string]*catalog.Slot
	awaited map[string]bool // relays without a slot, for which a migration's rows may be waiting
	slotErr error

	// These are read by viewCatalog.
	layouts        map[uint32]*catalog.Layout
	publications   map[string]*catalog.Publication
	publicationErr error
}

// reasonNotStarted is the reason of the error for a relay that was set up and has not run yet.
const reasonNotStarted = "relay_not_started"

// usesSlot reports whether only the relay's slot can prove that a table's rows were delivered.
// A table without a progress row beside others that have a current one is not set up, and has no proof at all.
func (v *view) usesSlot(relay string, t *catalog.Table) bool {
	if row, ok := v.progress[relay][t.OID]; ok {
		return !catalog.IsCurrent(row)
	}
	return !v.tracking[relay]
}

func (v *view) usesPublication(relay string, t *catalog.Table) bool {
	return v.usesSlot(relay, t) || catalog.InferredUntil(v.progress[relay][t.OID]) > 0
}

// viewRelays reads the progress rows, then the WAL position, and then the slots, as proof.Sighting requires.
func (r *round) viewRelays(ctx context.Context, stamp bool) (*view, error) {
	v := &view{tracking: map[string]bool{}, awaited: map[string]bool{}}
	relays := r.cfg.names()
	err := r.transact(ctx, func(ctx context.Context) (err error) {
		if v.server, err = catalog.ReadServer(ctx, r.conn); err != nil {
			return err
		}
		v.progress, err = r.cfg.Progress.Load(ctx, r.conn, relays)
		return err
	})
	if err != nil {
		return nil, err
	}
	var slots []string
	for _, relay := range relays {
		v.tracking[relay] = slices.ContainsFunc(r.passes, func(s *pass) bool {
			return s.table != nil && catalog.IsCurrent(v.progress[relay][s.table.OID])
		})
		if slices.ContainsFunc(r.outboxes(), func(s *pass) bool { return v.usesSlot(relay, s.table) }) {
			slots = append(slots, relay)
		}
	}
	if len(slots) > 0 {
		v.slotErr = r.viewSlots(ctx, v, slots, stamp)
	}
	for _, relay := range slots {
		if v.slotErr == nil && v.slots[relay] == nil {
			v.awaited[relay], v.slotErr = query(ctx, &r.session, progress.Store{Table: r.cfg.Progress.Table, Relay: relay}.AwaitsRelay)
		}
	}
	return v, nil
}

func (r *round) viewSlots(ctx context.Context, v *view, names []string, stamp bool) error {
	if stamp { // in a transaction of its own, because PostgreSQL caches its statistics views until one ends
		err := r.transact(ctx, func(ctx context.Context) error { return catalog.Stamp(ctx, r.conn, names) })
		if err != nil && !sqlstate.IsUnavailableFunction(err) { // without a stamp, the proof is only interrupted more often
			return err
		}
	}
	return r.transact(ctx, func(ctx context.Context) error {
		// Without a slot, the error should name it rather than a WAL function that the server rejects.
		existing, err := dbstate.ReadSlots(ctx, r.conn, names...)
		if err != nil || len(existing) == 0 {
			return err
		}
		if v.wal, err = catalog.ReadWAL(ctx, r.conn); err != nil {
			return err
		}
		if _, err := r.conn.Exec(ctx, "SELECT pg_catalog.pg_stat_clear_snapshot()"); err != nil {
			return fmt.Errorf("discard the cached statistics with pg_stat_clear_snapshot(): %w", err)
		}
		v.slots, err = catalog.Slots(ctx, r.conn, names)
		return err
	})
}

// viewCatalog is viewRelays followed by the tables and the publications.
func (r *round) viewCatalog(ctx context.Context, stamp bool) (*view, error) {
	if err := r.transact(ctx, r.checkShardSlots); err != nil {
		return nil, err
	}
	v, err := r.viewRelays(ctx, stamp)
	if err != nil {
		return nil, err
	}
	outboxes := r.outboxes()
	var oids []uint32
	for _, s := range outboxes {
		oids = append(oids, s.table.OID)
	}
	v.layouts, err = query(ctx, &r.session, func(ctx context.Context, conn *pgx.Conn) (map[uint32]*catalog.Layout, error) {
		return catalog.ReadLayouts(ctx, conn, oids)
	})
	if err != nil {
		return nil, err
	}
	v.publications = map[string]*catalog.Publication{}
	for _, relay := range r.cfg.Slots {
		needed := slices.ContainsFunc(outboxes, func(s *pass) bool { return v.usesPublication(relay.Name, s.table) })
		if needed && v.publications[relay.Publication] == nil && v.publicationErr == nil {
			v.publications[relay.Publication], v.publicationErr = query(ctx, &r.session, func(ctx context.Context, conn *pgx.Conn) (*catalog.Publication, error) {
				return catalog.ReadPublication(ctx, conn, v.server, relay.Publication)
			})
		}
	}
	return v, nil
}

// checkShardSlots keeps all rows, because neither the relay's slot nor its progress rows know what the shards have delivered.
func (r *round) checkShardSlots(ctx context.Context) error {
	slots, err := dbstate.ReadShardSlots(ctx, r.conn, r.cfg.names()...)
	if refusal := slots.Refusal(); refusal != nil {
		return errclass.Human.Problem(dbstate.ReasonShardSlots, "no rows are deleted: %w", refusal)
	}
	return err
}

// sight returns what a view shows of each relay's progress row or slot, and sets s.progress.
func (s *pass) sight(v *view) (map[string]proof.Sighting, error) {
	seen := map[string]proof.Sighting{}
	s.progress = map[string]progress.Row{}
	for _, relay := range s.cfg.Slots {
		row, hasRow := v.progress[relay.Name][s.table.OID]
		slot := v.slots[relay.Name]
		switch {
		case catalog.IsCurrent(row):
			s.progress[relay.Name] = row
			seen[relay.Name] = proof.Sighting{System: v.server.System, Stamp: proof.Polls, Version: row.Version}
			continue
		case !v.usesSlot(relay.Name, s.table):
			return nil, errclass.Configuration.Problem("progress",
				"table %s is not set up for relay %s, so its rows are kept; %s",
				s.table.Name, relay.Name, repair.RunSetupWithSameOptions())
		case v.slotErr != nil:
			return nil, v.slotErr
		case slot == nil && hasRow && row.Fresh, v.awaited[relay.Name]:
			return nil, errclass.Transient.Problem(reasonNotStarted,
				"relay %s has no replication slot and has recorded no progress, so no rows are deleted; start the relay", relay.Name)
		}
		if err := slot.Check(relay.Name, relay.Publication, s.conn.Config().Database); err != nil {
			// A slot that is ahead looks intact again once the WAL has reached it.
			s.ledgerChanged = errclass.Reason(err) == catalog.ReasonSlotLost && s.ledger.Interrupt(relay.Name)
			return nil, err
		}
		seen[relay.Name] = slot.Sighting(v.server, v.wal)
	}
	return seen, nil
}

// collect returns a view's evidence about the table. It fails where a part of it proves nothing.
func (s *pass) collect(v *view) (*proof.Evidence, error) {
	s.layout = v.layouts[s.table.OID]
	seen, err := s.sight(v)
	if err == nil {
		err = s.layout.Check(s.table)
	}
	if err != nil {
		return nil, err
	}
	e := &proof.Evidence{
		System:       v.server.System,
		Table:        s.table.OID,
		At:           v.server.Now,
		Slots:        seen,
		Leaves:       s.layout.Leaves,
		Grounds:      map[string]string{},
		Unverifiable: map[string]bool{},
		Above:        map[string]int64{},
	}
	s.coverage = map[string]catalog.Coverage{}
	for _, relay := range s.cfg.Slots {
		if v.usesPublication(relay.Name, s.table) && v.publicationErr != nil {
			return nil, v.publicationErr
		}
		if row, ok := s.progress[relay.Name]; ok {
			s.collectProgress(v, e, relay, row)
			continue
		}
		coverage, err := v.publications[relay.Publication].Covers(s.table, s.layout)
		if err != nil {
			return nil, err
		}
		e.Grounds[relay.Name], e.Unverifiable[relay.Name] = coverage.Ground, coverage.Unverifiable != ""
		s.coverage[relay.Name] = coverage
	}
	return e, nil
}

func (s *pass) collectProgress(v *view, e *proof.Evidence, relay Slot, row progress.Row) {
	e.Grounds[relay.Name], e.Above[relay.Name] = proof.Polls, catalog.InferredUntil(row)
	if row.Start != nil { // it moves when the relay skips rows
		e.Grounds[relay.Name] += fmt.Sprint(" from ", *row.Start)
		e.Above[relay.Name] = max(e.Above[relay.Name], *row.Start)
	}
	if catalog.InferredUntil(row) == 0 {
		return
	}
	// If the publication does not cover the table, the inferred positions stay unproven.
	if coverage, err := v.publications[relay.Publication].Covers(s.table, s.layout); err == nil {
		s.coverage[relay.Name] = coverage
	}
}
