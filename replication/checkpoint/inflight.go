package checkpoint

import (
	"context"
	"fmt"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// CheckInFlight returns nil if each event that was streamed after acked still has its row, so that a recovery would
// send it. The search of the slot is no substitute: if the server rejects that search, a recovery starts all the same.
func (s *Session) CheckInFlight(ctx context.Context, acked pglogrepl.LSN) error {
	for oid, streamed := range s.ledger.unacknowledged(acked) {
		if err := s.db.reconnect(ctx); err != nil { // a statement of Run may have been interrupted
			return err
		}
		var positions cursor.Ranges
		positions.Add(streamed...)
		err := s.db.transact(ctx, lockTimeout, func(ctx context.Context) error {
			numbered, err := s.db.describe(ctx, oid)
			if err != nil {
				return err
			}
			absent, err := (&table{numbered: numbered}).absentAmong(ctx, s.db, positions)
			if len(absent) > 0 {
				return fmt.Errorf("%d events in flight have no row in %s", absent.Count(), numbered.Name)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
