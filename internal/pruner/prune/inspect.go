package prune

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// inspectPages is how many pages of a partition are read before the pruner checks whether it delays writers.
const inspectPages = 1024

var (
	errWritersWait = errors.New("other transactions wait for the partition")
	errSlowInspect = repair.Sentinel(func() string {
		return "the application's statements lock every partition, and reading this one would block them for longer than " +
			repair.Option("lock.timeout") + "; raise that, or add the partition key to their conditions"
	})
)

// inspection locks a partition until the end of the transaction, and reports whether it must stay.
type inspection func(ctx context.Context, part catalog.Partition) (keep bool, err error)

// inspectBesideWriters blocks writes to the partition, but not to the table. It fails with errWritersWait
// once a transaction waits for the partition: an UPDATE or DELETE without the partition key does so while it
// holds a lock on the table, and would deadlock with the removal.
func (s *pass) inspectBesideWriters(ctx context.Context, part catalog.Partition) (keep bool, err error) {
	return s.lockAndInspect(ctx, part, func(bool) error {
		var waiting bool
		err := s.conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_database d ON d.oid = l.database
			WHERE NOT l.granted AND d.datname = current_database() AND (l.relation = ANY ($1) OR l.relation = $2::text::regclass))`,
			part.Leaves, part.SQL()).Scan(&waiting)
		if waiting {
			return errWritersWait
		}
		return err
	})
}

// inspectBeforeWriters locks the table first, as writers do. That blocks all of them, so it fails
// with errSlowInspect after -lock.timeout.
func (s *pass) inspectBeforeWriters(ctx context.Context, part catalog.Partition) (keep bool, err error) {
	deadline := time.Now().Add(s.cfg.LockTimeout)
	if _, err := s.conn.Exec(ctx, "LOCK TABLE ONLY "+s.table.SQL()+" IN ACCESS EXCLUSIVE MODE"); err != nil {
		return false, err
	}
	return s.lockAndInspect(ctx, part, func(finished bool) error {
		if !finished && time.Now().After(deadline) {
			return errSlowInspect
		}
		return nil
	})
}

// lockAndInspect calls mayContinue after each range of pages that has no row to keep.
func (s *pass) lockAndInspect(ctx context.Context, part catalog.Partition, mayContinue func(finished bool) error) (keep bool, err error) {
	lock := s.asOwnerOf(part) + "SET LOCAL row_security = off; LOCK TABLE " + part.SQL() + " IN SHARE ROW EXCLUSIVE MODE"
	if _, err := s.conn.Exec(ctx, lock); err != nil {
		return false, err
	}
	pages, err := catalog.Pages(ctx, s.conn, part.Leaves)
	if err != nil {
		return false, err
	}
	removable := s.safe + " AND " + s.released
	if s.rowTime != nil { // which need not be the partition key
		removable += " AND " + s.aged
	}
	width := max(1, inspectPages/max(1, len(part.Leaves)))
	for from, last := 0, false; !last; from += width {
		// The last range is open, because part.Leaves was read before the lock.
		inRange := fmt.Sprintf("ctid >= '(%d,0)'", from)
		if last = from+width >= pages; !last {
			inRange += fmt.Sprintf(" AND ctid < '(%d,0)'", from+width)
		}
		err := s.conn.QueryRow(ctx, fmt.Sprintf(`SELECT EXISTS (SELECT FROM %s WHERE %s AND (%s) IS NOT TRUE)
			OR NOT EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhrelid = $1::text::regclass AND inhparent = $2)`,
			part.SQL(), inRange, removable), part.SQL(), s.table.OID).Scan(&keep)
		if err != nil || keep {
			return keep, err
		}
		if err := mayContinue(last); err != nil {
			return false, err
		}
	}
	return false, nil
}
