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
