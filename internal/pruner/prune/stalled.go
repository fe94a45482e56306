package prune

import (
	"context"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
	"github.com/outbox-relay/outbox-relay/replication"
)

// baseline is the progress of the unlisted relays before any pass waits for them. So all tables share one timeout.
type baseline struct {
	at      time.Time
	settled map[string]map[uint32]int64 // by relay
}

// takeBaseline does nothing in a daemon, whose metrics report a stalled relay, or in a dry run.
func (r *round) takeBaseline(ctx context.Context) (err error) {
	if !r.cfg.Once || r.cfg.DryRun {
		return nil
	}
	b := &baseline{at: time.Now(), settled: map[string]map[uint32]int64{}}
	for _, s := range r.outboxes() {
		s.baseline = b
		for _, reader := range s.readers {
			if b.settled[reader.Relay] != nil || slices.Contains(r.cfg.names(), reader.Relay) {
				continue
			}
			if b.settled[reader.Relay], err = r.readSettled(ctx, reader.Relay); err != nil {
				return err
			}
		}
	}
	return nil
}

// readSettled returns how many positions a relay has finished with, by table.
func (s *session) readSettled(ctx context.Context, relay string) (map[uint32]int64, error) {
	store := progress.Store{Table: s.cfg.Progress.Table, Relay: relay, Position: s.cfg.Progress.Column}
	rows, err := query(ctx, s, store.Load)
	settled := make(map[uint32]int64, len(rows))
	for _, row := range rows {
		settled[row.OID] = row.Done - row.Gaps.Count()
	}
	return settled, err
}

// awaitUnlisted sets needs.stalled if expired rows stay for an unlisted relay that makes no progress. Nothing scrapes
// the metrics of a single pass, so without that failure, the table would grow unnoticed.
func (s *pass) awaitUnlisted(ctx context.Context, expired string) error {
	if s.baseline == nil || s.late != nil {
		return nil
	}
	for _, reader := range s.readers {
		if !slices.Contains(s.needs.behind, reader.Relay) {
			continue
		}
		stalled, err := s.isStalled(ctx, reader, expired)
		if err != nil {
			return err
		}
		if stalled {
			s.needs.stalled = replication.Transient.Problem(slotLag, "keeping expired rows of %s for relay %s, which has made no progress for %s. "+
				"Start it, and let it catch up. %s", reader.Table.Name, reader.Relay, s.cfg.ConfirmTimeout, seeSeveralRelays)
			break
		}
	}
	return nil
}

// isStalled waits for any progress of a relay.
func (s *pass) isStalled(ctx context.Context, reader catalog.Reader, expired string) (bool, error) {
	for attempt := 1; ; attempt++ {
		now, err := s.readSettled(ctx, reader.Relay)
		if err != nil || now[reader.Table.OID] != s.baseline.settled[reader.Relay][reader.Table.OID] {
			return false, err
		}
		behind, untrusted := s.isBehind(ctx, reader, expired)
		switch {
		case !behind && untrusted == nil:
			return false, nil
		case time.Since(s.baseline.at) < s.cfg.ConfirmTimeout:
			if err := confirmPoll.Wait(ctx, attempt); err != nil {
				return false, err
			}
		case behind:
			return true, nil
		default: // every row is kept, but none may have expired yet
			return s.hasRow(ctx, expired)
		}
	}
}

func (s *pass) hasRow(ctx context.Context, condition string) (found bool, _ error) {
	err := s.scan(ctx, func(ctx context.Context) error {
		return s.conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+s.table.SQL()+" WHERE "+condition+")").Scan(&found)
	})
	return found, err
}
