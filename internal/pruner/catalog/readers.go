package catalog

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Reader is a relay, listed or not, that has a progress row for rows of a pruned table.
type Reader struct {
	Relay string
	Row   progress.Row
	// Table is the table of that row: the pruned one, or one of its ancestors, partitions or children.
	Table *Table
	// Shared are the relations that belong to both tables.
	Shared []uint32
	// Joining reports that the relay uses slot recovery and has no checkpoint in Table yet. A recovery would read all of it.
	Joining bool
}

// NeedsRows reports whether the relay may have to read its undelivered rows from the table.
func (r Reader) NeedsRows() bool { return IsCurrent(r.Row) || r.Joining }

// isJoining derives Reader.Joining from all rows of a relay.
func isJoining(row progress.Row, all map[uint32]progress.Row) bool {
	if IsCurrent(row) || !row.Fresh && !row.HasCheckpoint() {
		return false
	}
	for _, other := range all {
		if other.Checkpointed {
			return true
		}
	}
	return false
}

// Readers returns the readers of each table, by its OID.
func (p Progress) Readers(ctx context.Context, conn *pgx.Conn, tables []*Table) (map[uint32][]Reader, error) {
	if exists, err := p.checkTable(ctx, conn); !exists || err != nil {
		return nil, err
	}
	described := make(map[uint32]*Table, len(tables))
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		described[t.OID], oids[i] = t, t.OID
	}
	overlaps, err := progress.Overlaps(ctx, conn, p.Table, oids)
	if err != nil {
		return nil, err
	}
	var relays []string
	for _, o := range overlaps {
		if !slices.Contains(relays, o.Relay) {
			relays = append(relays, o.Relay)
		}
		if described[o.Tracked] == nil {
			related, err := ReadTables(ctx, conn, []uint32{o.Tracked}, Columns{Position: p.Column})
			if err != nil {
				return nil, err
			}
			described[o.Tracked] = related[o.Tracked]
		}
	}
	rows, err := p.Load(ctx, conn, relays)
	if err != nil {
		return nil, err
	}
	readers := map[uint32][]Reader{}
	for _, o := range overlaps {
		// Load omits a row whose OID has belonged to an unrelated table since a restore.
		if row, ok := rows[o.Relay][o.Tracked]; ok && described[o.Tracked] != nil {
			readers[o.Table] = append(readers[o.Table], Reader{
				Relay: o.Relay, Row: row, Table: described[o.Tracked], Shared: o.Shared, Joining: isJoining(row, rows[o.Relay]),
			})
		}
	}
	return readers, nil
}
