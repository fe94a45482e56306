package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Overlap says that a relay has a progress row for some rows of a table.
type Overlap struct {
	Table   uint32
	Relay   string
	Tracked uint32   // the table of the progress row: Table, or one of its ancestors, partitions or children
	Shared  []uint32 // the relations that belong to both
}

// Overlaps finds the progress rows of all relays that concern some tables. It locks no outbox table.
func Overlaps(ctx context.Context, conn *pgx.Conn, progress dbstate.Name, tables []uint32) ([]Overlap, error) {
	rows, err := conn.Query(ctx, `SELECT given.root, p.name, tracked.root, array_agg(member)
		FROM `+dbstate.MembersSQL("$1::oid[]")+` given
			JOIN `+dbstate.MembersSQL("ARRAY(SELECT outbox::oid FROM "+progress.SQL()+")")+` tracked USING (member)
			JOIN `+progress.SQL()+` p ON p.outbox::oid = tracked.root
		GROUP BY 1, 2, 3 ORDER BY 1, 2, 3`, tables)
	if err != nil {
		return nil, fmt.Errorf("list the relays in %s: %w", progress, err)
	}
	overlaps, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Overlap])
	if err != nil {
		return nil, fmt.Errorf("list the relays in %s: %w", progress, err)
	}
	return overlaps, nil
}

// NextRowMeets reports whether the first row above the relay's uninterrupted progress in s.Outbox meets a condition.
// It reads only that row, however long the relay's backlog is.
func (s Store) NextRowMeets(ctx context.Context, conn *pgx.Conn, tableSQL, condition string) (meets bool, _ error) {
	err := conn.QueryRow(ctx, fmt.Sprintf(`SELECT (SELECT %s FROM %s
		WHERE %[3]s > (SELECT least(done, gap_lo[1] - 1) FROM %[4]s p) ORDER BY %[3]s LIMIT 1) IS true`,
		condition, tableSQL, pgsession.Quote(s.Position), s.rowsSQL())).Scan(&meets)
	if err != nil {
		return false, fmt.Errorf("compare %s with the progress of relay %s: %w", tableSQL, s.Relay, err)
	}
	return meets, nil
}
