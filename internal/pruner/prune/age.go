package prune

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// AgeSource selects where a row's age comes from.
type AgeSource string

// The values of -retention.by.
const (
	ByObserved AgeSource = "observed" // the first pass that saw the row
	ByColumn   AgeSource = "column"   // a timestamp or date column
	ByID       AgeSource = "id"       // the UUIDv7 in the first column of the key
)

// rowTime builds SQL conditions on the creation time that is stored in a row.
type rowTime struct {
	*catalog.Column
	zone *time.Location
}

// readRowTime finds the column that holds the creation time. It returns nil for ByObserved.
func (s *pass) readRowTime(ctx context.Context) (*rowTime, error) {
	var column *catalog.Column
	var err error
	switch s.target.ageBy {
	case ByColumn:
		column, err = s.timestampColumn(ctx)
	case ByID:
		column, err = s.table.KeyColumn(ctx, s.conn)
		if err == nil && (column == nil || column.Type != pgtype.UUIDOID) {
			err = errclass.Configuration.Problem("age",
				"cannot use %s: the key of %s does not begin with a UUIDv7 column; use column or observed",
				repair.Setting("retention.by", "id"), s.table.Name)
		}
	}
	if column == nil || err != nil {
		return nil, err
	}
	return &rowTime{Column: column, zone: s.cfg.zone()}, nil
}

func (s *pass) timestampColumn(ctx context.Context) (*catalog.Column, error) {
	option := repair.Option("table.field.event.timestamp")
	if s.target.inbox {
		option = repair.Option("inbox.column")
	}
	column, err := s.table.Column(ctx, s.conn, s.target.column)
	switch {
	case err != nil:
		return nil, err
	case column == nil:
		return nil, errclass.Configuration.Problem("age", "table %s has no column %q; set %s to its timestamp column",
			s.table.Name, s.target.column, option)
	case !column.IsTime():
		return nil, errclass.Configuration.Problem("age", "column %q of %s has type %s; set %s to a timestamptz, timestamp or date column",
			column.Name, s.table.Name, column.TypeName, option)
	}
	return column, nil
}

// timeLiteral is valid for all three time types: timestamp ignores the offset, and date also the time of day.
func timeLiteral(t time.Time) string {
	return pgsession.Literal(t.Format("2006-01-02 15:04:05.999999-07:00"))
}

// known is true for rows that have a creation time.
func (r *rowTime) known() string {
	column := pgsession.Quote(r.Name)
	if r.Type == pgtype.UUIDOID {
		return fmt.Sprintf("%[1]s IS NOT NULL AND pg_catalog.get_byte(pg_catalog.uuid_send(%[1]s), 6) >> 4 = 7", column)
	}
	return column + " IS NOT NULL"
}

func (r *rowTime) compare(operator string, t time.Time) string {
	literal := timeLiteral(t.In(r.zone))
	if r.Type == pgtype.UUIDOID {
		// A UUIDv7 begins with 48 bits of Unix milliseconds (RFC 9562), so it sorts by time.
		literal = fmt.Sprintf("'%012x%020x'", max(0, t.UnixMilli()), 0)
	}
	return fmt.Sprintf("(%s %s %s AND %s)", pgsession.Quote(r.Name), operator, literal, r.known())
}

// before is true for rows that were certainly created before t.
func (r *rowTime) before(t time.Time) string { return r.compare("<", t) }

// since is true for rows that were certainly not created before t.
func (r *rowTime) since(t time.Time) string {
	if r.Type == pgtype.DateOID {
		return r.compare(">", t)
	}
	return r.compare(">=", t)
}

// oldestRow returns the creation time of the oldest row that meets condition, or the zero time.
func (s *pass) oldestRow(ctx context.Context, condition string) (time.Time, error) {
	column := "t." + pgsession.Quote(s.rowTime.Name)
	value := column + "::timestamptz"
	kind := s.rowTime.Column
	if kind.Type == pgtype.UUIDOID {
		value = "to_timestamp(('x' || left(replace(" + column + "::text, '-', ''), 12))::bit(48)::int8 / 1000.0)"
		kind = &catalog.Column{Type: pgtype.TimestamptzOID}
	}
	var oldest pgtype.Timestamptz
	err := s.conn.QueryRow(ctx, fmt.Sprintf("SELECT (SELECT %s FROM %s t WHERE %s AND %s ORDER BY %s LIMIT 1)",
		value, s.table.SQL(), s.rowTime.known(), condition, column)).Scan(&oldest)
	if err != nil {
		return time.Time{}, fmt.Errorf("find the oldest row of %s: %w", s.table.Name, err)
	}
	return kind.Instant(oldest, s.rowTime.zone), nil
}
