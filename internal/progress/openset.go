package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/replication"
)

// OpenSet describes the open dead letters of one table. The sets are the text of multiranges.
type OpenSet struct {
	OID       uint32
	TableSQL  string
	Positions string
	// Closable omits the positions that may still become dead letters, which joined ranges can include.
	Closable string
}

// OpenSets returns the tables that may have open dead letters. The progress table need not exist.
func (s Store) OpenSets(ctx context.Context, conn *pgx.Conn) ([]OpenSet, error) {
	if access, err := ReadAccess(ctx, conn, s.Table, ""); err != nil || !access.Exists || access.Check(ToRead) != nil {
		return nil, err
	}
	rows, err := conn.Query(ctx, `SELECT outbox, outbox::regclass::text, state ->> 'dead', (`+deadSQL+` * (`+deliveredSQL+` + coalesce(skipped, '{}')))::text
		FROM `+s.rowsSQL()+` p WHERE state -> 'dead' IS NOT NULL AND NOT `+droppedSQL)
	if err != nil {
		return nil, fmt.Errorf("read the open dead letters: %w", err)
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[OpenSet])
}

// CloseDeadLetters removes a set's positions, except for some. It keeps the row's version, and so the leader's lease.
func (s Store) CloseDeadLetters(ctx context.Context, conn *pgx.Conn, set OpenSet, except cursor.Ranges) error {
	s.Outbox = set.OID
	rest := fmt.Sprintf("%s - (%s::int8multirange - '%s')", deadSQL, replication.Literal(set.Closable), except.Multirange())
	return s.exec(ctx, conn, `UPDATE `+s.Table.SQL()+` p SET state = `+withDeadSQL("state", rest)+` WHERE `+s.mineSQL())
}
