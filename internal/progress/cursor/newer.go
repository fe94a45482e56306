package cursor

import (
	"context"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// UnusedAt is Unused as of a recent horizon: a row that was written or updated after it does not count.
func (t *Table) UnusedAt(ctx context.Context, conn *pgx.Conn, in Range, h Horizon) (Ranges, error) {
	unused, err := t.Unused(ctx, conn, in)
	if err != nil || h.Next == 0 {
		return unused, err
	}
	sql := t.SQL(`SELECT $position::int8 FROM $outbox WHERE $position BETWEEN $1::int8 AND $2::int8
		AND pg_catalog.age(xmin) <= pg_catalog.age($3::text::xid8::xid)`)
	var newer []Range
	var position int64
	err = pgsession.EachRow(ctx, conn, []any{&position}, func() error {
		newer = append(newer, Range{position, position})
		return nil
	}, sql, pgsession.Mode(conn, sql), in.Lo, in.Hi, strconv.FormatUint(h.Next, 10))
	if err != nil {
		return nil, fmt.Errorf("find the newer rows of %s: %w", t.Name, err)
	}
	unused.Add(newer...)
	return unused, nil
}

// FindTable returns the table that has an OID, or pgx.ErrNoRows if there is none with that position column.
func FindTable(ctx context.Context, conn *pgx.Conn, oid uint32, position string) (Table, error) {
	const nameSQL = `SELECT nspname::text, relname::text FROM pg_catalog.pg_class c
		JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
		JOIN pg_catalog.pg_attribute a ON attrelid = c.oid AND attname = $2 AND atttypid = ANY ('{int2,int4,int8}'::regtype[])
		WHERE c.oid = $1::oid`
	t := Table{Position: position}
	err := conn.QueryRow(ctx, nameSQL, pgsession.Mode(conn, nameSQL), oid, position).Scan(&t.Name.Schema, &t.Name.Table)
	return t, err
}
