package polling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// recheck looks at the tables from time to time, and first before any of their rows: at
// their columns, and at the numbers that were drawn and have left no row.
func (s *Source) recheck(ctx, stop context.Context, h replication.Handler) error {
	if !s.checkedAt.IsZero() && time.Since(s.checkedAt) < cmp.Or(s.cfg.Recheck, 10*time.Second) {
		return nil
	}
	s.checkedAt = time.Now()
	unbounded := ctx
	ctx, cancel := asking(ctx)
	defer cancel()
	for _, o := range s.outboxes {
		if err := s.describe(ctx, o, h); err != nil {
			return err
		}
		if err := s.drawn(ctx, o, h); err != nil {
			return err
		}
		if err := s.older(unbounded, stop, o, h); err != nil {
			return err
		}
	}
	return nil
}

// describe tells the Handler of a table whose columns are not as it knows them.
func (s *Source) describe(ctx context.Context, o *outbox, h replication.Handler) error {
	rel, err := s.columns(ctx, o)
	if err != nil {
		return err
	}
	if reflect.DeepEqual(rel, o.rel) {
		return nil
	}
	o.rel = rel
	o.prepare(&s.cfg)
	if o.at < 0 {
		return changed(fmt.Errorf("%s has lost its column %s", o, s.cfg.Position))
	}
	o.wanted, err = h.Relation(rel)
	return err
}

// columns reads them in a transaction, for the sake of its settings: defaults have a
// text too.
func (s *Source) columns(ctx context.Context, o *outbox) (*schema.Relation, error) {
	tx, err := s.conn.Begin(ctx)
	if err != nil {
		return nil, fmt.Errorf("look up the columns of %s: %w", o, err)
	}
	defer tx.Rollback(ctx) //nolint:errcheck // after Commit there is nothing to roll back
	if _, err := tx.Exec(ctx, pinSQL); err != nil {
		return nil, fmt.Errorf("look up the columns of %s: %w", o, err)
	}
	rel, err := replication.DescribeTable(ctx, s.conn, o.oid)
	if err != nil {
		return nil, err
	}
	return rel, tx.Commit(ctx)
}

// drawn takes numbers for skipped that were drawn after the last row that came. If no
// row comes any more while they vanish, somebody must be told.
func (s *Source) drawn(ctx context.Context, o *outbox, h replication.Handler) error {
	var last int64
	var file uint32
	if err := s.conn.QueryRow(ctx, `SELECT coalesce(pg_sequence_last_value($1::text::regclass), 0), pg_relation_filenode($1::text::regclass)`, o.sequence).Scan(&last, &file); err != nil {
		return fmt.Errorf("look at sequence %s: %w", o.sequence, err)
	}
	anotherFile := o.file != 0 && file != o.file
	o.file = file
	restarted := last < o.read.done
	if anotherFile && !restarted {
		var err error
		if restarted, err = s.hasOnlyNewer(ctx, o); err != nil {
			return err
		}
	}
	if restarted {
		return s.beginAnew(ctx, o, last, h)
	}
	if n := o.read.lost - o.lost; n >= vanishedMany {
		s.report.Vanished(o.String(), n)
		o.lost = o.read.lost
	}
	if last == o.read.done {
		return nil
	}
	if ready, err := o.ready(ctx, s.conn); err != nil || ready {
		return err // they come in their turn
	}
	return s.note(entry{of: o, at: last, kind: passed}, h)
}

// hasOnlyNewer reports whether all rows were written after the sequence has got another file. An ALTER SEQUENCE that
// leaves the numbers alone writes one too.
func (s *Source) hasOnlyNewer(ctx context.Context, o *outbox) (yes bool, err error) {
	err = s.conn.QueryRow(ctx, `SELECT coalesce((SELECT age(xmin) FROM `+o.quoted()+` ORDER BY `+replication.Quote(s.cfg.Position)+` LIMIT 1)
		<= (SELECT age(xmin) FROM pg_catalog.pg_class WHERE oid = $1::text::regclass), false)`, o.sequence).Scan(&yes)
	if err != nil {
		return false, fmt.Errorf("look for the first row of %s: %w", o, err)
	}
	return yes, nil
}

// beginAnew takes all rows for new ones after the sequence was set back: only the table says which
// of them have come before, by being empty then.
func (s *Source) beginAnew(ctx context.Context, o *outbox, last int64, h replication.Handler) error {
	yes, err := o.numberedAnew(ctx, s.conn, s.cfg.Position)
	if err != nil {
		return err
	}
	if !yes {
		return changed(fmt.Errorf("sequence %s was set back from %d to %d", o.sequence, o.read.done, last))
	}
	s.report.NumberedAnew(o.String(), o.read.done)
	o.closing, o.lost = closing{}, 0
	return s.note(entry{of: o, kind: anew}, h)
}

// vanishedMany numbers in a row without an event are no ordinary rollbacks.
const vanishedMany = 10

// changed ends the session: the next one looks at the table anew, and says what to do.
func changed(err error) error {
	return &replication.Problem{Class: replication.Transient, Reason: "table_changed", Err: err}
}

// passing lets the next session judge what the catalog explains better than an error of
// a statement: a table that was changed under it, or a server that has become a standby.
func passing(err error) error {
	var pg *pgconn.PgError
	if errors.As(err, &pg) && (strings.HasPrefix(pg.Code, "42") || strings.HasPrefix(pg.Code, "25")) {
		return changed(err)
	}
	return err
}
