package progress

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Entry is the ownership of a progress row, and the signs that its table has changed.
type Entry struct {
	OID      uint32
	Mode     string
	Owner    string
	Doubt    string
	Version  int64
	Migrated bool
	Dropped  bool // the table no longer exists
	// Catalog changes with the table's name, columns, defaults, privileges and indexes.
	Catalog string
	// Writes changes when rows of the table or its partitions are inserted, updated or removed.
	// It comes from the statistics, which lag by up to several seconds and can be turned off.
	Writes int64
	// ListsDeadLetters reports that the table may have open dead letters.
	ListsDeadLetters bool
}

const writesSQL = `pg_stat_get_tuples_inserted(c.oid) + pg_stat_get_tuples_updated(c.oid) + pg_stat_get_tuples_deleted(c.oid) + c.relfilenode::int8`

// overviewSQL has no parameter, so that PostgreSQL plans it only once.
var overviewSQL = `SELECT p.outbox, p.mode, coalesce(p.owner, ''), coalesce(p.doubt, ''), p.version, %s, c.oid IS NULL,
		concat(c.xmin, c.relnamespace::regnamespace,
			ARRAY(SELECT xmin FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0),
			ARRAY(SELECT xmin FROM pg_catalog.pg_index WHERE indrelid = c.oid ORDER BY indexrelid)),
		coalesce(CASE WHEN c.relhassubclass THEN (
			SELECT sum((SELECT ` + writesSQL + ` FROM pg_catalog.pg_class c WHERE c.oid = member))::int8
			FROM ` + dbstate.MembersSQL("ARRAY[p.outbox]") + ` m)
		ELSE ` + writesSQL + ` END, 0), c.oid IS NOT NULL AND p.state -> 'dead' IS NOT NULL
	FROM %s p LEFT JOIN pg_catalog.pg_class c ON c.oid = p.outbox ORDER BY p.outbox`

// Overview returns an entry for each of the relay's rows. It locks no outbox table.
func (s Store) Overview(ctx context.Context, conn *pgx.Conn) ([]Entry, error) {
	sql := fmt.Sprintf(overviewSQL, MigratedSQL(s.Table), s.rowsSQL())
	rows, err := conn.Query(ctx, sql, pgsession.Mode(conn, sql))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.Table, err)
	}
	entries, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Entry])
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.Table, err)
	}
	if len(entries) > 0 && entries[0].Migrated {
		s.deadLetters.observe(slices.ContainsFunc(entries, func(e Entry) bool { return e.ListsDeadLetters }))
	}
	return entries, nil
}
