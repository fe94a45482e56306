package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// The limit is a position that Kafka has acknowledged, plus at most the margin of an idle server. An unsent event can commit
// within that margin, so acknowledgedSQL subtracts it again. The margin depends on the size of the row, which may have shrunk since.
const (
	shrinkAllowanceSQL = `256`
	acknowledgedSQL    = `max(slot_seen) - (max(` + idleMarginSQL + `) + ` + shrinkAllowanceSQL + `)`
)

// The conditions under which no event before acknowledgedSQL waits to be sent.
const (
	// The position belongs to the history in the owner's name. A row with another owner may have a position of another history.
	oneOwnerSQL = `bool_and(owner IS NOT DISTINCT FROM $1)`
	// A halt can replace the limit with filter_until, which no stream has acknowledged.
	notHaltedSQL = `max(lease_until) < 'infinity'`
	// The stream of a table without a trusted checkpoint may have left events out.
	checkpointedSQL = `count(*) FILTER (WHERE outbox::oid = ANY ($2::oid[]) AND checkpoint_at IS NOT NULL AND doubt IS NULL) = cardinality($2::oid[])`
	// Polling has bridged the time between the slots, but up to filter_until only the stream's filter knows which rows it sent.
	// Without filter_until, an operator may have accepted a new slot, and the old one may have the only copy of an event.
	pastPollingSQL = acknowledgedSQL + ` >= max(filter_until)`
)

const loadAcknowledgedSQL = `SELECT coalesce(CASE WHEN ` + oneOwnerSQL + ` AND ` + notHaltedSQL + ` AND ` + checkpointedSQL + ` AND ` + pastPollingSQL + `
	THEN ` + acknowledgedSQL + ` END, '0/0')::text FROM $progress p WHERE $slot_rows`

// EarlierTimeline returns the timeline on which the limit was stored, if that was in the same cluster and before a promotion.
func (r SlotRecord) EarlierTimeline(now dbstate.History) (timeline int32, found bool) {
	return r.history.Timeline, r.history.SystemID == now.SystemID && r.history.Timeline < now.Timeline
}

// LoadAcknowledged returns a position in the record's history before which no event of the outboxes waits to be sent,
// or 0 if the progress rows do not prove one.
func (s Store) LoadAcknowledged(ctx context.Context, conn *pgx.Conn, r SlotRecord, outboxes []uint32) (acknowledged pglogrepl.LSN, _ error) {
	err := briefly.Run(ctx, conn, func(ctx context.Context) error {
		return conn.QueryRow(ctx, s.script(loadAcknowledgedSQL, "$slot_rows", s.slotRowsSQL()), r.owner, outboxes).Scan(&acknowledged)
	})
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", s.Table, err)
	}
	return acknowledged, nil
}
