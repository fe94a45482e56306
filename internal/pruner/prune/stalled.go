package prune

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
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

// awaitPositions is isBehind, but a single pass gives a running relay the time to make its positions usable.
// It keeps the reader up to date meanwhile.
func (s *pass) awaitPositions(ctx context.Context, reader *catalog.Reader, expired string) (behind bool, err error) {
	for attempt := 1; ; attempt++ {
		behind, err = s.isBehind(ctx, *reader, expired)
		needsOperator := errors.As(err, new(*errclass.Problem)) && errclass.Of(err) != errclass.Transient
		if err == nil || needsOperator || s.conn.IsClosed() || !s.mayWait() {
			return behind, err
		}
		if attempt == 1 {
			s.log.Info().Err(err).Str("relay", reader.Relay).Msg("waiting for the positions of an unlisted relay")
		}
		if err := confirmPoll.Wait(ctx, attempt); err != nil {
			return false, err
		}
		if err := s.reload(ctx, reader); err != nil {
			return false, err
		}
	}
}

func (s *pass) reload(ctx context.Context, reader *catalog.Reader) error {
	readers, err := query(ctx, &s.session, func(ctx context.Context, conn *pgx.Conn) (map[uint32][]catalog.Reader, error) {
		return s.cfg.Progress.Readers(ctx, conn, []*catalog.Table{s.table})
	})
	for _, current := range readers[s.table.OID] {
		if sameReader(current, *reader) {
			*reader = current
		}
	}
	return err
}

func sameReader(a, b catalog.Reader) bool { return a.Relay == b.Relay && a.Table.OID == b.Table.OID }

func (s *pass) mayWait() bool {
	return s.baseline != nil && s.late == nil && time.Since(s.baseline.at) < s.cfg.ConfirmTimeout
}

// awaitUnlisted sets needs.stalled if expired rows stay for a relay whose needs are unknown, or for an unlisted one that
// makes no progress. Nothing scrapes the metrics of a single pass, so without that failure, the table would grow unnoticed.
func (s *pass) awaitUnlisted(ctx context.Context, expired string) error {
	if s.baseline == nil || s.late != nil {
		return nil
	}
	for _, reader := range s.needs.undecided {
		found, err := s.hasRow(ctx, expired+" AND NOT "+s.forRowsOf(reader.Reader, "false"))
		if found {
			s.needs.stalled = errclass.Transient.Problem(slotLag, "%w", reader.cause)
		}
		if found || err != nil {
			return err
		}
	}
	for _, reader := range s.readers {
		undecided := slices.ContainsFunc(s.needs.undecided, func(u undecidedReader) bool { return sameReader(u.Reader, reader) })
		if undecided || !slices.Contains(s.needs.behind, reader.Relay) {
			continue
		}
		stalled, err := s.isStalled(ctx, reader, expired)
		if err != nil {
			return err
		}
		if stalled {
			s.needs.stalled = errclass.Transient.Problem(slotLag, "keeping expired rows of %s for relay %s, which has made no progress for %s. "+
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
		if behind, untrusted := s.isBehind(ctx, reader, expired); !behind && untrusted == nil {
			return false, nil
		}
		if !s.mayWait() {
			return true, nil
		}
		if err := confirmPoll.Wait(ctx, attempt); err != nil {
			return false, err
		}
	}
}

func (s *pass) hasRow(ctx context.Context, condition string) (found bool, _ error) {
	err := s.scan(ctx, func(ctx context.Context) error {
		return s.conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+s.table.SQL()+" WHERE "+condition+")").Scan(&found)
	})
	return found, err
}
