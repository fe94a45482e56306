package checkpoint

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/schema"
)

// filter recognizes the streamed rows that polling has delivered. It belongs to the stream's goroutine,
// except that any other may read rows and until, which do not change once the Session is open.
type filter struct {
	column string
	rows   map[uint32]*progress.Row // as the session found them
	until  pglogrepl.LSN            // no later commit was polled
	// outboxOf maps each partition to its outbox. Polling reads a partition's rows through the outbox, but the slot
	// has them under the partition's OID if they were written without publish_via_partition_root.
	outboxOf map[uint32]uint32
	// replayed has the tables of which the stream has sent a row that may be older than a polled one: a row from before the
	// positions started again, or one that the first start did not find. The later rows must follow it, or its key would end on an old event.
	replayed map[uint32]bool

	rel *schema.Relation // of the last row
	at  int              // index of the position column in rel, or -1
}

// load also takes the rows of dropped tables, whose events the slot may still have. Such a row has a FilterUntil only if
// the table outlived the switch, which checked its numbering. After a dump and restore, its OID may mean another table.
// A position that its cursor has forgotten may be that of a deleted event, of which the slot has the only copy.
func (f *filter) load(rows []progress.Row, systemID string) {
	f.rows, f.replayed = make(map[uint32]*progress.Row, len(rows)), make(map[uint32]bool)
	for _, row := range rows {
		if !row.Dropped || row.State.Origin == (cursor.Origin{System: systemID, Table: row.OID}) && !row.MayHaveForgotten() {
			f.rows[row.OID], f.until = &row, max(f.until, row.FilterUntil)
		}
	}
}

// tablesAfter returns the tables of which a stream from a WAL position may have polled rows.
func (f *filter) tablesAfter(confirmed pglogrepl.LSN) (tables []uint32) {
	for oid, row := range f.rows {
		if confirmed < row.FilterUntil {
			tables = append(tables, oid)
		}
	}
	return tables
}

// loadPartitions looks up the partitions of the tables that have a progress row.
func (f *filter) loadPartitions(ctx context.Context, conn *pgx.Conn, slot string) (err error) {
	f.outboxOf, err = dbstate.PartitionsInSlot(ctx, conn, slices.Collect(maps.Keys(f.rows)), slot)
	return err
}

// position returns a row's position. It has none if it predates the column, if the publication omits
// the column, or if the column is no longer an integer. Such a row is always sent.
func (f *filter) position(rel *schema.Relation, values []schema.Datum) (position int64, numbered bool) {
	if f.rel != rel {
		f.rel, f.at = rel, rel.Index(f.column)
	}
	if f.at < 0 {
		return 0, false
	}
	position, err := cursor.Parse(values[f.at])
	if err != nil {
		return 0, false
	}
	return position, true
}

// drops reports whether the stream leaves out a row. It must see the rows in the stream's order.
func (f *filter) drops(table uint32, position int64, commit pglogrepl.LSN) bool {
	if commit >= f.until { // the usual case, which needs no lookup
		return false
	}
	row := f.rowOf(table)
	if row == nil || f.replayed[row.OID] {
		return false
	}
	polled := f.polled(table, position, commit)
	if !polled && (commit < row.State.Renumbered || (row.State.FirstStart && commit < row.State.Swept)) {
		f.replayed[row.OID] = true
	}
	return polled
}

// rowOf returns the progress row of a table or partition, or nil.
func (f *filter) rowOf(table uint32) *progress.Row {
	return cmp.Or(f.rows[table], f.rows[f.outboxOf[table]])
}

func (f *filter) polled(table uint32, position int64, commit pglogrepl.LSN) bool {
	row := f.rowOf(table)
	if row == nil || commit >= row.FilterUntil || position < 1 { // later, positions may have been reused
		return false
	}
	if row.State.FirstStart { // a row that is gone was deleted by its writer, because it is too young to be pruned
		return row.Covers(position) && position > row.State.Forgotten
	}
	// The cursor no longer covers a row that was pruned. But whoever drops a table may also have emptied it before polling had read it.
	return row.Covers(position) || !row.Dropped && commit < row.State.Swept && position <= row.Done
}
