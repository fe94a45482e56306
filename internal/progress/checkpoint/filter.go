package checkpoint

import (
	"fmt"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/schema"
)

// filter recognizes the streamed rows that polling has delivered. It belongs to the stream's goroutine.
type filter struct {
	column string
	rows   map[uint32]*progress.Row // as the session found them
	until  pglogrepl.LSN            // no later commit was polled

	rel *schema.Relation // of the last row
	at  int              // index of the position column in rel, or -1
}

func (f *filter) load(rows []progress.Row) {
	f.rows = make(map[uint32]*progress.Row, len(rows))
	for _, row := range rows {
		f.rows[row.OID], f.until = &row, max(f.until, row.FilterUntil)
	}
}

// position returns a row's position. It has none if it predates the column, if the publication
// omits the column, or if its table is not set up.
func (f *filter) position(rel *schema.Relation, values []schema.Datum) (position int64, numbered bool, err error) {
	if f.rel != rel {
		f.rel, f.at = rel, rel.Index(f.column)
	}
	if f.at < 0 {
		return 0, false, nil
	}
	position, err = cursor.Parse(values[f.at])
	if err != nil && f.rows[rel.OID] != nil {
		return 0, false, fmt.Errorf("column %s of %s: %w", f.column, rel, err)
	}
	return position, err == nil, nil
}

func (f *filter) polled(table uint32, position int64, commit pglogrepl.LSN) bool {
	row := f.rows[table]
	if row == nil || commit >= row.FilterUntil || position < 1 { // later, positions may have been reused
		return false
	}
	// The cursor no longer covers a row that was pruned.
	return row.Covers(position) || commit < row.State.Swept && position <= row.Done
}
