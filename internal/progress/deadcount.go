package progress

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

const (
	// maxOpenCounted bounds the index entries that one count reads.
	maxOpenCounted   = 100_000
	countLockTimeout = time.Second
)

// OpenCount is the result of CountOpen.
type OpenCount struct {
	Rows int64
	// Deleted is the text of a multirange: the listed ranges that have no row left. It is empty if there are none.
	Deleted string
}

// CountOpen counts the rows of a set, up to maxOpenCounted. All rows at position 0 count as one.
func (s Store) CountOpen(ctx context.Context, conn *pgx.Conn, set OpenSet) (count OpenCount, _ error) {
	// The order makes PostgreSQL use the index on the position.
	inRange := fmt.Sprintf(`SELECT FROM %s o WHERE o.%[2]s >= lower(listed.r) AND o.%[2]s < upper(listed.r) ORDER BY o.%[2]s`,
		set.TableSQL, pgsession.Quote(s.Position))
	sql := fmt.Sprintf(`SELECT
		(SELECT count(*) FROM (SELECT FROM (SELECT unnest($1::text::int8multirange - %[3]s), %[2]d
				UNION ALL SELECT unnest($1::text::int8multirange * %[3]s), 1) listed(r, most),
			LATERAL (%[1]s LIMIT listed.most) found LIMIT %[2]d) counted),
		(SELECT coalesce(nullif(range_agg(r) * $2::text::int8multirange, '{}')::text, '') FROM unnest($1::text::int8multirange) listed(r)
			WHERE (SELECT true FROM (%[1]s LIMIT 1) found) IS NULL)`, inRange, maxOpenCounted, unnumberedSQL)
	err := pinnedsql.Within(ctx, conn, countLockTimeout, func(ctx context.Context) error {
		return conn.QueryRow(ctx, sql, set.Positions, set.Closable).Scan(&count.Rows, &count.Deleted)
	})
	if err != nil {
		return OpenCount{}, fmt.Errorf("count the open dead letters of %s: %w", set.TableSQL, err)
	}
	return count, nil
}

// maxIDLength bounds the characters of an id that OpenIDs returns.
const maxIDLength = 64

// OpenIDs returns the ids of up to limit of a set's oldest rows. It leaves out position 0, where it cannot tell the dead letters.
func (s Store) OpenIDs(ctx context.Context, conn *pgx.Conn, set OpenSet, idColumn string, limit int) (ids []string, _ error) {
	sql := fmt.Sprintf(`SELECT ARRAY(SELECT CASE WHEN length(id) > %[5]d THEN left(id, %[5]d) || '…' ELSE id END
		FROM unnest($1::text::int8multirange - %[4]s) listed(r), LATERAL (SELECT o.%[3]s::text FROM %[1]s o
			WHERE o.%[2]s >= lower(listed.r) AND o.%[2]s < upper(listed.r) ORDER BY o.%[2]s LIMIT $2) found(id) WHERE id IS NOT NULL LIMIT $2)`,
		set.TableSQL, pgsession.Quote(s.Position), pgsession.Quote(idColumn), unnumberedSQL, maxIDLength)
	err := pinnedsql.Within(ctx, conn, countLockTimeout, func(ctx context.Context) error {
		return conn.QueryRow(ctx, sql, set.Positions, limit).Scan(&ids)
	})
	if err != nil {
		return nil, fmt.Errorf("look up the ids of the open dead letters of %s: %w", set.TableSQL, err)
	}
	return ids, nil
}

// ForgetDeleted removes OpenCount.Deleted from a table's progress row. Such ranges would otherwise accumulate until
// new ones must be joined, and would mark other rows after a reset of the sequence.
//
// A list with filler is removed only as a whole. It is unknown which deleted positions are in the checksum, and one that
// stayed there could hide a dead letter that reuses the position.
func (s Store) ForgetDeleted(ctx context.Context, conn *pgx.Conn, table uint32, deleted string) error {
	s.Outbox = table
	// A commit that waits for a standby would keep the row locked, and block the checkpoint. Losing this one is harmless.
	tx := pgsession.Tx{LockTimeout: countLockTimeout, Settings: pgsession.Settings{"synchronous_commit": "local"}}
	const rest = deadSQL + " - $1::text::int8multirange"
	sql := `UPDATE ` + s.Table.SQL() + ` p SET state = ` + withDeadSQL("state", deadChange{positions: rest, filler: "0"}) +
		` WHERE ` + s.mineSQL() + ` AND (` + fillerSQL + ` IS NULL OR isempty(` + rest + `))`
	if err := tx.Exec(ctx, conn, sql, deleted); err != nil {
		return fmt.Errorf("remove deleted dead letters from %s: %w", s.Table, err)
	}
	return nil
}
