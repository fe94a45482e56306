package checkpoint

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/query"
	"github.com/outbox-relay/outbox-relay/replication"
)

// ErrOlderRows ends a stream before the first event of a table that has joined with older, unsent rows.
// The comparison would find those too, but only after their successors were sent.
var ErrOlderRows = replication.Transient.Problem(query.ReasonChanged, "a new outbox table has rows from before its setup, which must be sent first")

// gate examines the first streamed row of each table. It belongs to the stream's goroutine.
type gate struct {
	active bool // a recovery has a checkpoint to start from
	passed map[uint32]bool
}

// gateTimeout bounds the lookup of a new table's progress row, during which nothing is streamed.
const gateTimeout = 5 * time.Second

// checkOlderRows returns ErrOlderRows if a row must not be sent yet. position is 0 if it has none.
func (s *Session) checkOlderRows(table uint32, position int64) error {
	if !s.gate.active || s.gate.passed[table] {
		return nil
	}
	s.gate.passed[table] = true
	if position <= 1 || !s.ledger.limited() { // a recovery cannot start while progress cannot be stored
		return nil
	}
	row := s.filter.rows[table]
	if row == nil {
		row = s.loadNewRow(table)
	}
	if row != nil && row.Settled() < min(row.State.Predating, position-1) {
		return ErrOlderRows
	}
	return nil
}

// loadNewRow returns nil if the table is not set up. Its connection is its own, because Run may be using the session's.
func (s *Session) loadNewRow(table uint32) *progress.Row {
	store := s.cfg.store()
	store.Outbox = table
	var rows []progress.Row
	err := pgsession.WithConn(context.Background(), s.cfg.Dial, gateTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		return query.Within(ctx, conn, lockTimeout, func(ctx context.Context) (err error) {
			rows, err = store.Load(ctx, conn)
			return err
		})
	})
	if err != nil {
		s.cfg.Log.Warn().Err(err).Uint32("table_oid", table).
			Msg("cannot check whether a new outbox table has older rows; they would be sent after its newer ones")
	}
	if len(rows) == 0 {
		return nil
	}
	if rows[0].Version == 0 { // whichever mode the setup has recorded, the table is sent from its first row
		rows[0].Rewind(0)
	}
	return &rows[0]
}
