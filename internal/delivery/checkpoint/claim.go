package checkpoint

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/delivery/continuity"
	"github.com/outbox-relay/outbox-relay/internal/delivery/progress"
	"github.com/outbox-relay/outbox-relay/internal/delivery/tracking"
	"github.com/outbox-relay/outbox-relay/replication"
)

// load reads the progress rows, which must all be in replication mode.
func (s *Session) load(ctx context.Context) (rows []progress.Row, err error) {
	err = s.transact(ctx, func(ctx context.Context) (err error) {
		rows, err = s.cfg.Store().Load(ctx, s.conn)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.checkpointed = slices.ContainsFunc(rows, func(r progress.Row) bool { return hasCheckpoint(&r) })
	rows = withoutDropped(rows)
	s.migrated = len(rows) == 0 || rows[0].Migrated // the row of a relay without positions is never older
	if s.cfg.Recover && !s.migrated {
		return nil, s.cfg.notMigrated()
	}
	polled := func(r progress.Row) bool { return r.Mode == string(tracking.Polls) }
	switch {
	case !slices.ContainsFunc(rows, polled):
		return rows, nil
	case slices.ContainsFunc(rows, func(r progress.Row) bool { return !polled(r) }):
		return nil, s.cfg.MixedModes()
	}
	return nil, tracking.ErrModeChanged
}

// storedUntil returns a WAL position after every commit that the rows may cover.
func storedUntil(rows []progress.Row) (lsn pglogrepl.LSN) {
	for _, r := range rows {
		lsn = max(lsn, r.SlotSeen, r.FilterUntil)
	}
	return lsn
}

// claim makes this session the owner of the progress rows. It first checks the slot against them,
// because the claim overwrites the evidence.
func (s *Session) claim(ctx context.Context, rows []progress.Row) error {
	if s.tracksRows() {
		if err := s.survey(ctx); err != nil {
			return err
		}
	}
	if s.cfg.Recover {
		if err := s.checkSlot(ctx, rows); err != nil {
			return err
		}
	}
	owned, err := s.own(ctx, true)
	if err != nil {
		return err
	}
	if owned == 0 {
		return tracking.ErrLeaseLost
	}
	s.claimed, s.limit, s.storeErr = true, s.stream.Start.Confirmed, nil
	if s.migrated {
		s.ledger.allow(s.limit)
	} else {
		s.ledger.allow(unlimited)
	}
	return s.join(ctx)
}

// claimAgain repeats a claim that the server has rejected.
func (s *Session) claimAgain(ctx context.Context) error {
	rows, err := s.load(ctx)
	if err != nil {
		return err
	}
	return s.claim(ctx, rows)
}

// The slot admits one reader, so there is no lease. A filter_until in the future is that of another server.
const (
	ownSQL = `UPDATE $progress SET owner = $2, version = version + 1, lease_until = clock_timestamp(), fresh = fresh AND name = $1::text,
		filter_until = CASE WHEN filter_until <= pg_current_wal_insert_lsn() THEN filter_until END`
	ownedRowsSQL = ` WHERE name IN ($1::text, $3) AND mode = 'replication' AND ($4 OR owner IS NULL)
		AND EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = $1::text
			AND (active_pid = $5 OR NOT active AND confirmed_flush_lsn <= $6::text::pg_lsn))`

	keepCheckpointSQL = `, checkpoint_at = CASE WHEN start_position IS NOT NULL AND NOT fresh THEN coalesce(checkpoint_at, now()) END`
	// The key recover makes the next start without options turn recovery on again.
	discardCheckpointSQL = `, checkpoint_at = NULL, doubt = NULL, start_position = NULL,
		state = CASE WHEN checkpoint_at IS NULL THEN state ELSE coalesce(state, '{}') || '{"recover": true}' END - 'acked_above'`
)

// own acquires all rows, or those without an owner, unless another stream holds the slot or has moved it.
// The slot may be free: the server releases it on an error, which this stream has yet to read.
func (s *Session) own(ctx context.Context, all bool) (rows int64, err error) {
	sql, limit := ownSQL, max(s.limit, s.stream.Start.Confirmed).String()
	if s.migrated {
		sql += `, slot_seen = ` + replication.Literal(limit)
		if s.cfg.Recover {
			sql += keepCheckpointSQL
		} else {
			sql += discardCheckpointSQL
		}
	}
	err = s.transact(ctx, func(ctx context.Context) error {
		tag, err := s.conn.Exec(ctx, s.cfg.Fill(sql+ownedRowsSQL),
			s.cfg.Name, s.cfg.Owner, continuity.RowName(s.cfg.Name), all, s.stream.Slot.ActivePID, limit)
		if err != nil {
			return fmt.Errorf("update %s: %w", s.cfg.Progress, err)
		}
		rows = tag.RowsAffected()
		return nil
	})
	return rows, err
}
