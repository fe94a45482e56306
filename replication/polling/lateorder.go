package polling

import (
	"context"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication"
)

// A read covers only some of the skipped positions, so it can return a transaction's last late rows without its
// first ones. Before a late row is sent, the skipped positions below it are therefore searched. The search follows
// the read, so it sees the whole transaction. If it finds a row, reading starts again from there.

// fetchInOrder is fetch, but also rejects a batch that would overtake lower late rows. readLateRun sends those next.
func (s *Source) fetchInOrder(ctx context.Context, o *outbox, in scope, h replication.Handler) (valid bool, err error) {
	isLate := func(position int64) bool { return position <= o.read.Done && o.read.Skipped.Contains(position) }
	if valid, err = s.fetch(ctx, o, in, h); !valid || !slices.ContainsFunc(s.batch.positions, isLate) {
		return valid, err
	}
	unread := o.read.Skipped.Within(1, s.batch.last())
	unread.RemoveAll(in.ranges)
	// The first step that finds nothing ends the search. A complete one could take any time among pruned rows.
	for len(unread) > 0 {
		lower, _, err := s.searchDown(ctx, o, unread[max(0, len(unread)-sweepRanges):])
		if err != nil {
			return false, err
		}
		if lower == 0 {
			break
		}
		valid, o.sweep.runFrom, unread = false, lower, unread.Within(1, lower-1)
		if err := s.tick(ctx, h); err != nil { // many steps can outlast the lease
			return false, err
		}
	}
	return valid, nil
}

// readLateRun sends the next late rows from sweep.runFrom upward. The run ends with a read that finds none.
func (s *Source) readLateRun(ctx context.Context, o *outbox, h replication.Handler) error {
	in := scope{o.read.Skipped.Within(o.sweep.runFrom, o.read.Done).Lowest(sweepPositions), noNewRows}
	if valid, err := s.fetchInOrder(ctx, o, in, h); !valid {
		return err
	}
	switch {
	case s.batch.rows() == 0:
		o.sweep.runFrom = 0
		return nil
	case s.batch.full():
		o.sweep.runFrom = s.batch.last() + 1
	default:
		o.sweep.runFrom = in.ranges.Max() + 1
	}
	return s.send(o, h)
}

// searchDown takes one step of cursor.Table.SearchDown.
func (s *Source) searchDown(ctx context.Context, o *outbox, among cursor.Ranges) (found int64, rest cursor.Ranges, _ error) {
	err := pinnedsql.OnTable(ctx, s.conn, func(ctx context.Context) (err error) {
		found, rest, err = o.numbered.SearchDown(ctx, s.conn, among, "true")
		return err
	})
	return found, rest, err
}
