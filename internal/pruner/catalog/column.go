package catalog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Column is a column of a pruned table.
type Column struct {
	Name     string
	Type     uint32 // OID
	TypeName string
	Indexed  bool // it is the first column of a B-tree index over all rows
}

// Column looks up a column by name. It returns nil if there is none.
func (t *Table) Column(ctx context.Context, conn *pgx.Conn, name string) (*Column, error) {
	return t.findColumn(ctx, conn, "a.attname = "+pgsession.Literal(name))
}

// KeyColumn returns the first column of the primary key, or else of the narrowest unique index.
// It returns nil if the table has neither.
func (t *Table) KeyColumn(ctx context.Context, conn *pgx.Conn) (*Column, error) {
	return t.findColumn(ctx, conn, `a.attnum = (SELECT indkey[0] FROM pg_catalog.pg_index
		WHERE indrelid = a.attrelid AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL
		ORDER BY indisprimary DESC, indnkeyatts, indexrelid LIMIT 1)`)
}

func (t *Table) findColumn(ctx context.Context, conn *pgx.Conn, condition string) (*Column, error) {
	var c Column
	err := conn.QueryRow(ctx, `SELECT a.attname::text, a.atttypid, pg_catalog.format_type(a.atttypid, NULL),
			EXISTS (SELECT FROM pg_catalog.pg_index i
				JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid JOIN pg_catalog.pg_am m ON m.oid = c.relam
				WHERE i.indrelid = a.attrelid AND i.indkey[0] = a.attnum AND i.indisvalid AND i.indpred IS NULL AND m.amname = 'btree')
		FROM pg_catalog.pg_attribute a WHERE a.attrelid = $1 AND NOT a.attisdropped AND `+condition, t.OID).
		Scan(&c.Name, &c.Type, &c.TypeName, &c.Indexed)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look up the columns of %s: %w", t.Name, err)
	}
	return &c, nil
}

// IsTime reports whether the column is a timestamptz, timestamp or date.
func (c *Column) IsTime() bool {
	return c.Type == pgtype.TimestamptzOID || c.Type == pgtype.TimestampOID || c.Type == pgtype.DateOID
}

// Instant converts a value of the column, cast to timestamptz in a UTC session, to a time in zone.
// NULL and infinite values give the zero time.
func (c *Column) Instant(value pgtype.Timestamptz, zone *time.Location) time.Time {
	if !value.Valid || value.InfinityModifier != pgtype.Finite {
		return time.Time{}
	}
	if c.Type == pgtype.TimestamptzOID {
		return value.Time.In(zone)
	}
	t := value.Time.UTC()
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone)
}
