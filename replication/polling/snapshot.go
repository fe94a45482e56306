package polling

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// older hands the rows on that a table held when it was set up, once and before all
// others, if they are wanted. When all are acknowledged the row of progress
// says so; if the relay ends before, they come again.
func (s *Source) older(ctx, stop context.Context, o *outbox, h replication.Handler) error {
	if !o.fresh {
		return nil
	}
	if s.cfg.Before {
		s.report.SnapshotBegins(o.String())
		if err := s.snapshot(ctx, stop, o, h); err != nil {
			return fmt.Errorf("read the rows that %s held before: %w", o, err)
		}
	}
	o.fresh = false
	return s.note(entry{of: o, kind: snapshotted}, h)
}

// snapshot reads them over a connection of its own, whose transaction stays open, while
// the lease is kept over the other.
func (s *Source) snapshot(ctx, stop context.Context, o *outbox, h replication.Handler) error {
	conn, err := s.cfg.Dial(ctx)
	if err != nil {
		return err
	}
	defer replication.CloseSQL(conn) //nolint:errcheck // nothing depends on it
	if err := replication.BeginReading(ctx, conn, ""); err != nil {
		return err
	}
	sql := "SELECT " + replication.ColumnsSQL(o.rel) + " FROM " + o.quoted() + s.cfg.Selection.SQL(fmt.Sprintf("%s <= %d", replication.Quote(s.cfg.Position), o.done))
	rows := 0
	return replication.ReadRows(ctx, conn, o.rel, sql, func(values []schema.Datum) error {
		if rows++; rows%olderRows == 0 {
			h.Flush()
			if err := s.tick(ctx, h); err != nil {
				return err
			}
		}
		if stop.Err() != nil {
			return errStopped
		}
		s.values = values
		at := pglogrepl.LSN(s.journal.add(entry{of: o, kind: older}))
		return s.insert(o, at, at, time.Now(), h)
	})
}

// olderRows are handed on between two looks at the clock.
const olderRows = 100

// errStopped ends a snapshot that is to be taken again.
var errStopped = errors.New("stopped in a snapshot")
