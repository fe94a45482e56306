package prune

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/catalog"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/proof"
	"github.com/outbox-relay/outbox-relay/replication"
)

const (
	// pollFirst is the pause between the first looks at a slot that has not confirmed yet; a relay does so within a second.
	pollFirst = 20 * time.Millisecond
	pollMost  = 500 * time.Millisecond
	// marksPer is how many marks a retention is divided by: rows go late by at most that part.
	marksPer = 50
	// slotLag is the reason of a mark that was not made because the slots did not get there in time. What was proven before stays proven.
	slotLag = "slot_lag"
)

// mark brings the ledger up to now: everything committed before is proven when it returns nil. The order of its steps is the proof;
// package proof says why. Each step is a transaction, because PostgreSQL caches its statistics views until one ends.
func (s *pass) mark(ctx context.Context) error {
	if !s.cfg.DryRun {
		stamp := func(ctx context.Context) error { return catalog.Stamp(ctx, s.conn, s.cfg.names()) }
		if err := s.transact(ctx, stamp); err != nil {
			return err
		}
	}
	before, err := query(ctx, s, s.look)
	if err != nil {
		return err
	}
	fresh, err := query(ctx, s, catalog.FreshXID)
	if err != nil {
		return err
	}
	s.reportBreaks(s.ledger.Begin(before, fresh))
	now, err := query(ctx, s, catalog.Now)
	if err != nil {
		return err
	}
	s.now = now.At
	if err := s.transact(ctx, s.reportOldestWriter); err != nil {
		return err
	}
	seen, err := s.await(ctx, now)
	if err != nil {
		return err
	}
	after, err := query(ctx, s, s.look)
	if err != nil {
		return err
	}
	if !after.Same(before) {
		return replication.Transient.Problem("changed", "table %s or its publication changed during the pass", s.table.Name)
	}
	if broken := s.ledger.Finish(seen, now.Horizon, now.At, s.cfg.Retention/marksPer); broken != nil {
		return replication.Transient.Problem("changed", "replication slot %s may have been recreated during the pass", strings.Join(broken, ", "))
	}
	return nil
}

// look takes in everything that a proof needs, each part refused where it proves nothing.
func (s *pass) look(ctx context.Context, conn *pgx.Conn) (*proof.Evidence, error) {
	server, seen, err := s.sight(ctx)
	if err != nil {
		return nil, err
	}
	e := &proof.Evidence{System: server.System, Table: s.table.OID, At: server.Now, Slots: seen, Grounds: map[string]string{}}
	if e.Leaves, err = s.table.Leaves(ctx, conn); err != nil {
		return nil, err
	}
	var publications []catalog.Publication
	for _, relay := range s.cfg.Slots {
		if e.Slots[relay.Name].Stamp == proof.Polls {
			e.Grounds[relay.Name] = proof.Polls
			continue
		}
		publication, err := s.table.Publication(ctx, conn, server, relay.Publication)
		if err != nil {
			return nil, err
		}
		e.Grounds[relay.Name] = publication.Ground
		publications = append(publications, publication)
	}
	return e, s.table.CheckShards(publications)
}

// sight looks at the slots, and first at the server, as proof.Sighting asks for.
func (s *pass) sight(ctx context.Context) (server catalog.Server, seen map[string]proof.Sighting, err error) {
	if server, err = catalog.ReadServer(ctx, s.conn); err != nil {
		return server, nil, err
	}
	slots, err := catalog.Slots(ctx, s.conn, s.cfg.names())
	if err != nil {
		return server, nil, err
	}
	polls, err := s.cfg.Progress.Polls(ctx, s.conn, s.table)
	if err != nil {
		return server, nil, err
	}
	seen = map[string]proof.Sighting{}
	for _, relay := range s.cfg.Slots {
		if slices.Contains(polls, relay.Name) {
			seen[relay.Name] = proof.Sighting{System: server.System, Stamp: proof.Polls}
			continue
		}
		slot := slots[relay.Name]
		if err := slot.Check(relay.Name, relay.Publication, s.conn.Config().Database); err != nil {
			return server, nil, err
		}
		seen[relay.Name] = slot.Sighting(server)
	}
	return server, seen, nil
}

// await waits until every slot has confirmed what was over at a moment, and returns how they looked then.
func (s *pass) await(ctx context.Context, now catalog.Moment) (map[string]proof.Sighting, error) {
	// The end of the WAL may lie behind the header of a page on which nothing was written yet, where no record ends. This writes one.
	if _, err := query(ctx, s, catalog.FreshXID); err != nil {
		return nil, err
	}
	began := time.Now()
	for pause := pollFirst; ; pause = min(2*pause, pollMost) {
		var seen map[string]proof.Sighting
		var late []string
		err := s.transact(ctx, func(ctx context.Context) (err error) {
			if _, seen, err = s.sight(ctx); err != nil {
				return err
			}
			late, err = s.late(ctx, seen, now)
			return err
		})
		if err != nil || late == nil {
			return seen, err
		}
		if waited := time.Since(began); waited >= s.cfg.ConfirmTimeout {
			return nil, replication.Transient.Problem(slotLag, "%s has not confirmed what was committed %s ago: the relay is down, far behind, or stuck. Only rows with earlier proof of delivery are deleted",
				strings.Join(late, ", "), waited.Round(time.Millisecond))
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
	}
}

// late returns the slots that have not confirmed everything, and the relays that have not polled it.
func (s *pass) late(ctx context.Context, seen map[string]proof.Sighting, now catalog.Moment) (late []string, err error) {
	for _, name := range s.cfg.names() {
		done := seen[name].Confirmed >= now.End
		if seen[name].Stamp == proof.Polls {
			if done, err = s.cfg.Progress.Delivered(ctx, s.conn, s.table, name, now.Horizon); err != nil {
				return nil, err
			}
		}
		if !done {
			late = append(late, name)
		}
	}
	return late, nil
}
