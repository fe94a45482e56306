package progress

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// RecoveryCause says why a recovery started.
type RecoveryCause string

// The causes of a recovery.
const (
	SlotMissing     RecoveryCause = "slot_missing"
	SlotLost        RecoveryCause = "slot_lost"
	SlotAhead       RecoveryCause = "slot_ahead"
	SlotRecreated   RecoveryCause = "slot_recreated"
	RowsNotStreamed RecoveryCause = "rows_not_streamed"
)

var causeText = map[RecoveryCause]string{
	SlotMissing:     "does not exist",
	SlotLost:        "was invalidated",
	SlotAhead:       "is ahead of the server's WAL",
	SlotRecreated:   "may have been recreated or advanced",
	RowsNotStreamed: "may lack rows of the outbox",
}

// DescribeCause says what is wrong with the slot.
func DescribeCause(cause RecoveryCause) string { return causeText[cause] }

// Recovery is what the check of one table needs to know about the switch to polling.
type Recovery struct {
	Cause RecoveryCause `json:"cause"`
	// Suspected means that rows of the table may have bypassed the stream.
	Suspected bool `json:"suspected,omitempty"`
}

// CheckRecoverable returns an error of class Human if polling from a row's checkpoint might miss events.
func (s Store) CheckRecoverable(ctx context.Context, conn *pgx.Conn, row *Row, cause RecoveryCause) error {
	found, err := s.FindObstacle(ctx, conn, row)
	if err == nil && !found.Blocks() && row.Fresh && cause != RowsNotStreamed { // an intact slot still has the deleted rows
		found, err = s.deletedSinceJoining(ctx, conn, row)
	}
	if err != nil || !found.Blocks() {
		return err
	}
	return s.Unrecoverable(row, cause, found)
}

// Resume makes up for what ToPolling could not do because the table was locked. It changes only row, which the caller must store.
func (s Store) Resume(ctx context.Context, conn *pgx.Conn, row *Row) error {
	if row.State.Unchecked == nil {
		return nil
	}
	bypassed, err := s.prepare(ctx, conn, row, *row.State.Unchecked)
	if err == nil {
		row.State.Bypassed, row.State.Unchecked = row.State.Bypassed || bypassed, nil
	}
	return err
}

// prepare checks that polling from a row misses no event. If rows have bypassed the stream or are suspected to,
// it rewinds the row to the first uncovered one. Otherwise a key would end on an old event.
func (s Store) prepare(ctx context.Context, conn *pgx.Conn, row *Row, r Recovery) (bypassed bool, _ error) {
	if err := s.CheckRecoverable(ctx, conn, row, r.Cause); err != nil || len(row.Gaps) == 0 {
		return r.Suspected, err
	}
	t, err := s.describe(ctx, conn, row.OID)
	if err != nil {
		return false, err
	}
	if !r.Suspected { // the slot may have been lost before the comparison found them
		if row.State.Origin != t.Origin {
			return false, nil
		}
		if overtaken, err := t.Overtaken(ctx, conn, &row.Cursor, row.State.Verified, s.Key); !overtaken {
			return false, err
		}
	}
	missing, err := t.LowestRow(ctx, conn, row.Gaps)
	if missing != 0 {
		row.Rewind(missing - 1)
	}
	return true, err
}

func (s Store) describe(ctx context.Context, conn *pgx.Conn, oid uint32) (*cursor.Table, error) {
	if t := s.described[oid]; t != nil {
		return t, nil
	}
	return cursor.Describe(ctx, conn, s.Position, oid)
}
