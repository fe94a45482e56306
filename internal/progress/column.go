package progress

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// ColumnChangeSteps says how to change table.field.position without sending old rows or skipping waiting ones.
const ColumnChangeSteps = "docs/design/setup.md#changing-the-position-column"

// CountsRival reports evidence that the row was stored for another column than the table's position: rival, or a dropped one if
// that is "". A row does not name its column, so a change of table.field.position applies its positions to other rows.
func (row *Row) CountsRival(ctx context.Context, conn *pgx.Conn, t *cursor.Table, rival string) (bool, error) {
	seen, err := t.Observe(ctx, conn, &row.Cursor, cursor.Deep)
	if err != nil || seen.HasAnchor() {
		return false, err
	}
	if row.Anchor != nil && rival != "" {
		byRival := *t
		byRival.Position = rival
		seen, err = byRival.Observe(ctx, conn, &row.Cursor, cursor.Deep)
		return err == nil && seen.HasAnchor(), err
	}
	// The remaining evidence is weak, so it does not count against the column that the setup would have added.
	tracked, err := dbstate.TrackedColumn(ctx, conn, row.OID, DefaultPosition)
	if err != nil || tracked == t.Position || (row.Anchor == nil && row.State.Predating > 0) {
		return false, err
	}
	// A relay that is behind stores progress after the next row was written. Then only another row in the anchor's place is evidence.
	if row.State.Head.Position > row.Done || slices.ContainsFunc(row.State.Backlog, func(s Sighting) bool { return s.Position > row.Done }) {
		return row.Anchor != nil && slices.ContainsFunc(seen.Rows, func(r cursor.ObservedRow) bool { return r.Position == row.Anchor.Position }), nil
	}
	// The setup starts after the last existing row, and a relay that has caught up stays there. So the next row is newer than the progress.
	var older bool
	err = conn.QueryRow(ctx, t.SQL(`SELECT (SELECT $older FROM $outbox WHERE $position > $1::int8 ORDER BY $position LIMIT 1) IS true`,
		"$older", dbstate.AgeSQL("xmin")+" > "+dbstate.AgeSQL("$2::xid")), row.Done, row.XID).Scan(&older)
	if err != nil {
		return false, fmt.Errorf("compare %s with its progress: %w", t.Name, err)
	}
	return older, nil
}
