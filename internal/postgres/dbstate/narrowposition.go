package dbstate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// NarrowPosition is a position whose column or sequence ends below the maximum of bigint. Every INSERT fails at that end.
type NarrowPosition struct {
	// Rewrites reports that the column itself is narrow, so that widening it rewrites the table.
	Rewrites bool

	table    Name
	column   string
	sequence string // quoted
	first    int64  // the lowest possible position that is positive
	limit    int64  // the highest possible position
	last     int64  // the sequence's value
}

var narrowPositionsSQL = `SELECT n.nspname::text, c.relname::text, ` + qualifiedSQL("q.seqrelid") + `, a.atttypid <> 'int8'::regtype,
		greatest(q.seqmin, 1), highest
	FROM pg_catalog.pg_attribute a ` + joinSequenceSQL + `,
		LATERAL (SELECT relname, relnamespace FROM pg_catalog.pg_class WHERE oid = a.attrelid OFFSET 0) c,
		LATERAL (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = c.relnamespace OFFSET 0) n,
		least(q.seqmax, CASE a.atttypid WHEN 'int2'::regtype THEN 32767 WHEN 'int4'::regtype THEN 2147483647 END) highest
	WHERE a.attrelid = ANY ($1::oid[]) AND a.attname = $2 AND a.atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype)
		AND q.seqincrement > 0 AND highest < 9223372036854775807
		AND has_schema_privilege(c.relnamespace, 'USAGE') AND has_sequence_privilege(q.seqrelid, 'SELECT')
	ORDER BY 1, 2`

// NarrowPositions returns those of the tables, and locks no table. It leaves out a sequence that the role cannot read,
// because no relay with that role uses the position.
func NarrowPositions(ctx context.Context, conn *pgx.Conn, tables []uint32, column string) (found []NarrowPosition, _ error) {
	p := NarrowPosition{column: column}
	err := On(conn)(ctx, []any{&p.table.Schema, &p.table.Table, &p.sequence, &p.Rewrites, &p.first, &p.limit}, func() error {
		found = append(found, p)
		return nil
	}, narrowPositionsSQL, tables, column)
	if err != nil {
		return nil, fmt.Errorf("look up the range of column %s: %w", column, err)
	}
	for i := range found {
		if err := conn.QueryRow(ctx, `SELECT last_value FROM `+found[i].sequence).Scan(&found[i].last); err != nil {
			return nil, fmt.Errorf("read sequence %s: %w", found[i].sequence, err)
		}
	}
	return found, nil
}

func (p *NarrowPosition) size() int64 { return p.limit - p.first + 1 }

// runsOut reports whether more than half of the range is used.
func (p *NarrowPosition) runsOut() bool { return p.last > p.first-1+p.size()/2 }

// NearsEnd reports whether at most a tenth of the range is left, once the sequence has reached at least a position.
// With more left, a repair should not rewrite the table during an outage. The operator can plan that after the warning.
func (p *NarrowPosition) NearsEnd(position int64) bool {
	return max(p.last, position) >= p.limit-p.size()/10
}

// WidenSQL returns the statements that give the position the range of bigint. They need a lock timeout.
func (p *NarrowPosition) WidenSQL() string {
	sql := "ALTER SEQUENCE " + p.sequence + " AS bigint NO MAXVALUE"
	if p.Rewrites {
		return "ALTER TABLE " + p.table.SQL() + " ALTER COLUMN " + pgsession.Quote(p.column) + " TYPE bigint; " + sql
	}
	return sql
}

// DescribeWidening says what WidenSQL does and needs. It begins with the predicate of a sentence.
func (p *NarrowPosition) DescribeWidening() string {
	if p.Rewrites {
		return "widens the column and its sequence to bigint, which rewrites the table under a lock that blocks readers and writers. " +
			"If a view uses the column, drop that view first, and create it again afterwards"
	}
	return "widens the sequence to the range of bigint"
}

// PositionsRunningOut returns a problem for each selected table that has used more than half of its positions.
func (s Selection) PositionsRunningOut(ctx context.Context, conn *pgx.Conn, column string) (problems []error, _ error) {
	var selected []uint32
	for _, t := range s.Selected {
		selected = append(selected, t.OID)
	}
	narrow, err := NarrowPositions(ctx, conn, selected, column)
	for _, p := range narrow {
		if p.runsOut() {
			cause := fmt.Errorf("column %s of %s has reached position %d, and inserts will fail after %d. The repair %s",
				column, p.table, p.last, p.limit, p.DescribeWidening())
			problems = append(problems, repair.SQL(cause, repair.WithLockTimeout(p.WidenSQL())))
		}
	}
	return problems, err
}
