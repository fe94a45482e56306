package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// OpenSet describes the open dead letters of one table. The sets are the text of multiranges.
type OpenSet struct {
	OID       uint32
	TableSQL  string
	Positions string
	// Closable omits the positions that may still become dead letters, which joined ranges can include.
	Closable string
}

const openSetSQL = `outbox, outbox::regclass::text, coalesce(state ->> 'dead', ''), (` + deadSQL + ` * (` + deliveredSQL + ` + coalesce(skipped, '{}')))::text`

// OpenSets returns the tables that may have open dead letters. The progress table need not exist.
func (s Store) OpenSets(ctx context.Context, conn *pgx.Conn) ([]OpenSet, error) {
	if access, err := ReadAccess(ctx, conn, s.Table, ""); err != nil || !access.CanRead() {
		return nil, err
	}
	rows, err := conn.Query(ctx, `SELECT `+openSetSQL+` FROM `+s.rowsSQL()+` p WHERE state -> 'dead' IS NOT NULL AND NOT `+droppedSQL)
	if err != nil {
		return nil, fmt.Errorf("read the open dead letters: %w", err)
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[OpenSet])
}
