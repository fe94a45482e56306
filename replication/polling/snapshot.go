package polling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// older hands the rows on that a table held when it was set up, once and before all
// others, if they are wanted. When all are acknowledged the row of progress
// says so; if the relay ends before, they come again.
func (s *Source) older(ctx, stop context.Context, o *outbox, h replication.Handler) error {
	if !o.Fresh {
		return nil
	}
	if s.cfg.Before {
		if err := s.snapshot(ctx, stop, o, h); err != nil {
			return fmt.Errorf("read the snapshot of %s: %w", o, err)
		}
		o.snapshotted = true
	}
	o.Fresh = false
	return s.note(entry{of: o, kind: snapshotted}, h)
}

// snapshotAcknowledged has it recorded without delay that the older rows are sent.
func (o *outbox) snapshotAcknowledged() {
	o.begun = true
	if o.snapshotted {
		o.stored.Urgent = true
	}
}

// maxCounted bounds the count of older rows, so that a large table does not delay the start.
const maxCounted = 100_000

// warnAboutOlderRows logs the rows that predate the setup, if they are not going to be sent.
func (s *Source) warnAboutOlderRows(ctx context.Context, o *outbox, row *progress.Row) error {
	var last int64
	var message string
	advice, level := "to send them, run outbox-relay with -resend", zerolog.WarnLevel
	switch {
	case row.Fresh && !s.cfg.Before:
		last, message = row.Done, "rows that were in the table before the setup are not sent"
	case !row.Fresh && s.cfg.Before && !row.State.Snapshotted:
		message = "snapshot.mode has no effect after the first start, so rows that predate the setup are not sent now"
		if row.Start != nil {
			last = *row.Start
		}
		if s.cfg.Recover || row.Start == nil { // the row does not record the snapshot that precedes a stream
			advice = "an earlier snapshot may have delivered them; to find any that Kafka lacks, run outbox-relay with -verify"
		}
		if s.cfg.Recover { // every recovery comes here, and these rows have nothing to do with the lost slot
			message, level = "polling continues after the last checkpoint, and does not repeat the snapshot of the rows that predate the setup", zerolog.InfoLevel
		}
	default:
		return nil
	}
	condition := fmt.Sprintf("%s <= %d", pgsession.Quote(s.cfg.Position), last)
	var rows int64
	err := s.conn.QueryRow(ctx, `SELECT count(*) FROM (SELECT FROM `+o.SQL()+` WHERE `+condition+` LIMIT $1) older`, maxCounted).Scan(&rows)
	if err != nil {
		return fmt.Errorf("count the rows of %s that predate the setup: %w", o, err)
	}
	if rows > 0 {
		o.log.WithLevel(level).Int64("rows_before", rows).Bool("count_truncated", rows == maxCounted).
			Msgf("%s; %s '%s'", message, advice, condition)
	}
	return nil
}

// snapshot reads the older rows over a connection of its own, whose transaction stays open, while
// the lease is kept over the other.
func (s *Source) snapshot(ctx, stop context.Context, o *outbox, h replication.Handler) error {
	return pgsession.WithConn(ctx, s.cfg.Dial, pgsession.NoTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		return s.readOlderRows(ctx, stop, conn, o, h)
	})
}

func (s *Source) readOlderRows(ctx, stop context.Context, conn *pgx.Conn, o *outbox, h replication.Handler) error {
	if err := replication.BeginReading(ctx, conn, ""); err != nil {
		return err
	}
	if err := lockForSnapshot(ctx, conn, o); err != nil {
		return err
	}
	s.report.SnapshotBegins(o.String())
	sql := s.cfg.Selection.OlderRowsSQL(o.rel, o.SQL(), s.cfg.Position, o.read.Done)
	rows, order := 0, progress.WatchOrder(o.rel, s.cfg.Selection, s.cfg.Position)
	s.sending = o
	var turn sync.Mutex // guards the Source
	reading, end := s.keepMeanwhile(ctx, stop, &turn)
	return end(replication.ReadRows(reading, conn, o.rel, sql, func(values []schema.Datum) error {
		turn.Lock()
		defer turn.Unlock()
		if rows++; rows%olderRows == 0 {
			h.Flush()
			if err := s.tick(ctx, h); err != nil {
				return err
			}
		}
		if stop.Err() != nil {
			return errStopped
		}
		if order.IsFirstUnordered(values) {
			order.Warn(&o.log)
		}
		o.sentOlder = true
		step := s.journal.add(entry{of: o, kind: noChange})
		return insert(h, replication.Begin{CommitLSN: pglogrepl.LSN(step)}, o.rel, values, step) // no commit time is known
	}))
}

// keepMeanwhile renews the lease while a read waits for the server, which may sort the whole table before the first row.
// A failure or a stop cancels the returned context. end stops the renewals, and returns the cause of the read's error.
func (s *Source) keepMeanwhile(ctx, stop context.Context, turn *sync.Mutex) (_ context.Context, end func(readErr error) error) {
	reading, cancel := context.WithCancel(ctx)
	var keeping sync.WaitGroup
	var keepErr error
	keeping.Go(func() {
		defer cancel()
		for keepErr == nil && stop.Err() == nil && backoff.Sleep(reading, tickEvery) == nil {
			turn.Lock()
			keepErr = s.keep(ctx)
			turn.Unlock()
		}
	})
	return reading, func(readErr error) error {
		cancel()
		keeping.Wait()
		if errors.Is(readErr, context.Canceled) && stop.Err() != nil {
			readErr = errStopped
		}
		return cmp.Or(keepErr, readErr)
	}
}

// lockForSnapshot fails if the table is locked, or was rewritten after the snapshot began and so would look empty.
func lockForSnapshot(ctx context.Context, conn *pgx.Conn, o *outbox) error {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	return pinnedsql.Briefly(ctx, conn, func() error { return dbstate.LockUnchanged(ctx, conn, []dbstate.Relation{o.Relation}) })
}

// olderRows are handed on between two looks at the clock.
const olderRows = 100

// errStopped ends a snapshot that is to be taken again.
var errStopped = errors.New("stopped in a snapshot")
