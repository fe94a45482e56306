package dbstate

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// A cleanup job deletes the oldest rows of an outbox. A writer that deletes each row right after its INSERT removes the
// newest ones. The statistics only count deletions, so the remaining rows must show which of the two it was.

// minDeleted is the number of deletions from which a table is suspected.
const minDeleted = 3

// Deletions are the statistics of an outbox and its members. They lag by up to several seconds, and a crash resets them.
type Deletions struct {
	*Table
	deleted    int64
	seemsEmpty bool
}

var deletionsSQL = `SELECT root, deleted, live = 0 AND estimated = 0 FROM (
		SELECT m.root, sum(pg_stat_get_tuples_deleted(m.member))::int8 AS deleted, sum(pg_stat_get_live_tuples(m.member)) AS live,
			sum((SELECT greatest(reltuples, 0) FROM pg_catalog.pg_class WHERE oid = m.member AND relkind = 'r')) AS estimated
		FROM ` + MembersSQL("$1::oid[]") + ` m GROUP BY m.root) sums
	WHERE deleted >= $2 ORDER BY live / deleted, root LIMIT $3`

// MostDeleted returns a limited number of the tables that have had deletions, beginning with those that have kept the
// smallest share of their rows. It locks no table.
func MostDeleted(ctx context.Context, conn *pgx.Conn, tables []*Table, limit int) ([]Deletions, error) {
	byOID, oids := make(map[uint32]*Table, len(tables)), make([]uint32, len(tables))
	for i, t := range tables {
		byOID[t.OID], oids[i] = t, t.OID
	}
	var found []Deletions
	var oid uint32
	var d Deletions
	err := On(conn)(ctx, []any{&oid, &d.deleted, &d.seemsEmpty}, func() error {
		d.Table = byOID[oid]
		found = append(found, d)
		return nil
	}, deletionsSQL, oids, minDeleted, limit)
	if err != nil {
		return nil, fmt.Errorf("read the statistics of the outbox tables: %w", err)
	}
	return found, nil
}

// Deleted says which rows a table has lost.
type Deleted int

// The results of Deletions.Examine.
const (
	OldestDeleted Deleted = iota // or nothing suggests otherwise
	AllDeleted
	NewestDeleted
)

// briefProbe gives up on a locked table, and on one with many dead rows.
var briefProbe = pgsession.Tx{ReadOnly: true, LockTimeout: 50 * time.Millisecond, Settings: pgsession.Settings{"statement_timeout": "200ms", "jit": "off"}}

// Examine compares the statistics with the table's rows. If those cannot be read quickly, the statistics decide alone.
// The table needs Details.Position.
func (d Deletions) Examine(ctx context.Context, conn *pgx.Conn) (result Deleted, err error) {
	if d.Usage && d.Select && !d.RowSecurity {
		err = briefProbe.Run(ctx, conn, func(ctx context.Context) (err error) {
			result, err = d.probe(ctx, conn)
			return err
		})
		if !pgsession.IsLockTimeout(err) && !sqlstate.Is(err, sqlstate.QueryCanceled) {
			return result, err
		}
	}
	return allDeletedIf(d.seemsEmpty), nil
}

func (d Deletions) probe(ctx context.Context, conn *pgx.Conn) (Deleted, error) {
	query := func(sql string, result any) error {
		if err := conn.QueryRow(ctx, sql).Scan(result); err != nil {
			return fmt.Errorf("look for the remaining rows of %s: %w", d.Name, err)
		}
		return nil
	}
	if !d.Position.Meets(ForRelay) {
		var empty bool
		err := query("SELECT NOT EXISTS (SELECT FROM "+d.SQL()+")", &empty)
		return allDeletedIf(empty), err
	}
	position := quote(d.Position.Column)
	var hasNewest bool
	err := query(fmt.Sprintf("SELECT max(%[1]s) IS NOT NULL FROM %[2]s WHERE %[1]s > (SELECT last_value - %[3]d FROM %[4]s)",
		position, d.SQL(), minDeleted, d.Position.Sequence), &hasNewest)
	if err != nil || hasNewest {
		return OldestDeleted, err
	}
	// Rollbacks and open transactions leave the newest positions without rows too. So there must also be more
	// deletions than a cleanup below the oldest remaining row explains.
	var oldest int64
	err = query(fmt.Sprintf("SELECT coalesce(min(%[1]s), 0) FROM %[2]s WHERE %[1]s > 0", position, d.SQL()), &oldest)
	if oldest > 0 && d.deleted-(oldest-1) >= minDeleted {
		return NewestDeleted, err
	}
	return allDeletedIf(oldest == 0), err
}

func allDeletedIf(empty bool) Deleted {
	if empty {
		return AllDeleted
	}
	return OldestDeleted
}
