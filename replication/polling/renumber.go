package polling

import (
	"cmp"
	"context"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/kafka/receipt"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// ReceiptOrigin returns what the relay's exactly-once delivery needs to know about the table of the
// current row. Only Handler.Insert may call it.
func (s *Source) ReceiptOrigin() receipt.Origin {
	known := &s.sending.durable
	return receipt.Origin{
		FirstOID:   known.FirstOID,
		FirstLSN:   uint64(known.FirstLSN),
		Renumbered: uint64(known.Renumbered),
		SharedUpTo: uint64(known.SharedUpTo),
		Bypassed:   known.Bypassed,
	}
}

// identify records what tells the table from an earlier one of the same name. It must not run in a transaction.
func (s *Source) identify(ctx context.Context, o *outbox) {
	o.durable.FirstOID = cmp.Or(o.durable.FirstOID, o.numbered.Origin.Table)
	if o.Fresh && s.cfg.Recover { // only then do streamed events have positions
		o.durable.FirstLSN = s.walPosition(ctx)
	}
}

// acceptRepair notes that rows of two numberings share the positions up to last. Their receipts stay
// valid, because the ids tell the rows apart, unless the ids are the positions.
func (s *Source) acceptRepair(ctx context.Context, o *outbox, last int64) {
	if len(s.cfg.EventColumns) > 0 && s.cfg.EventColumns[0] == s.cfg.Position {
		s.renumber(ctx, o)
	}
	o.durable.SharedUpTo, o.durable.Repaired, o.stored.Urgent = last, false, true
}

// renumber records that the table's positions no longer identify the rows that were read so far.
// It must not run in a transaction.
func (s *Source) renumber(ctx context.Context, o *outbox) {
	o.durable.Renumbered, o.durable.SharedUpTo = max(s.walPosition(ctx), o.durable.Renumbered)+1, 0
	o.stored.Urgent = true
}

// walPosition returns 0 where WAL functions are rejected, as on Aurora by default. A lost
// connection fails the next statement too.
func (s *Source) walPosition(ctx context.Context) pglogrepl.LSN {
	now, err := pinnedsql.CurrentLSN(ctx, s.conn)
	if sqlstate.IsUnavailableFunction(err) {
		s.cfg.Log.Debug().Err(err).Msg("the WAL position is unavailable")
	} else if err != nil {
		s.cfg.Log.Warn().Err(err).Msg("the WAL position is unavailable")
	}
	return now
}
