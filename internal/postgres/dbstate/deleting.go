package dbstate

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// A cleanup job leaves the newest rows of an outbox. A writer that deletes each row right after its INSERT leaves none.
// The statistics only count deletions, so only an empty table suggests such a writer.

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

// briefProbe gives up on a locked table, and on one with many dead rows.
var briefProbe = pgsession.Tx{ReadOnly: true, LockTimeout: 50 * time.Millisecond, Settings: pgsession.Settings{"statement_timeout": "200ms", "jit": "off"}}

// IsEmpty reports whether the table has no row left. If it cannot be read quickly, the statistics decide.
func (d Deletions) IsEmpty(ctx context.Context, conn *pgx.Conn) (empty bool, _ error) {
	if !d.Usage || !d.Select || d.RowSecurity {
		return d.seemsEmpty, nil
	}
	err := briefProbe.Run(ctx, conn, func(ctx context.Context) error {
		return conn.QueryRow(ctx, "SELECT NOT EXISTS (SELECT FROM "+d.SQL()+")").Scan(&empty)
	})
	if pgsession.IsLockTimeout(err) || sqlstate.Is(err, sqlstate.QueryCanceled) {
		return d.seemsEmpty, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for the remaining rows of %s: %w", d.Name, err)
	}
	return empty, nil
}
