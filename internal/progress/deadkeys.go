package progress

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// A redrive sends a dead letter and then the later events of its key, or the key would end on the dead letter. So the
// pruner must keep both. The conditions here read the progress row in the statement that uses them, and need Store.Outbox.

// KeptDeadLetters describes the open dead letters of one table, as far as the pruner reads them.
type KeptDeadLetters struct {
	First int64 // the lowest position
	Last  int64
	Count int
}

// Flood reports that there may be more, whose keys are unknown. Every row from Last on is then kept.
func (k KeptDeadLetters) Flood() bool { return k.Count >= maxOpenRead }

// ReadKeptDeadLetters looks up the rows of the oldest open dead letters.
func (s Store) ReadKeptDeadLetters(ctx context.Context, conn *pgx.Conn, tableSQL string) (k KeptDeadLetters, _ error) {
	err := conn.QueryRow(ctx, `SELECT coalesce(min(at), 0)::int8, coalesce(max(at), 0)::int8, count(*) FROM `+s.OpenRowsSQL(tableSQL, "0")).
		Scan(&k.First, &k.Last, &k.Count)
	if err != nil {
		return k, fmt.Errorf("read the open dead letters of relay %s in %s: %w", s.Relay, tableSQL, err)
	}
	return k, nil
}

// BeforeDeadLetters returns an SQL condition on a row: it precedes every recorded dead letter. It does not read the outbox.
func (s Store) BeforeDeadLetters() string {
	return s.before(fmt.Sprintf(`(SELECT lower(%s) FROM %s p)`, deadSQL, s.rowsSQL()))
}

// UnneededForRedrive returns an SQL condition on a row: it is neither an open dead letter nor a later event of such a
// key. In a flood, or if keyColumn is "", every later row counts as one.
func (s Store) UnneededForRedrive(tableSQL, keyColumn string) string {
	positions := s.OpenRowsSQL(tableSQL, "0")
	if keyColumn == "" {
		return s.before(`(SELECT min(at) FROM ` + positions + `)`)
	}
	key := pgsession.Quote(keyColumn) + "::text"
	// Of duplicate keys, a jsonb object keeps the last.
	firstOfKey := fmt.Sprintf(`((SELECT jsonb_object_agg(value, at ORDER BY at DESC) FROM %s WHERE value IS NOT NULL) ->> %s)::int8`,
		s.OpenRowsSQL(tableSQL, key), key)
	flood := fmt.Sprintf(`(SELECT max(at) FROM %s HAVING count(*) >= %d)`, positions, maxOpenRead)
	return s.contains(deadSQL) + " IS NOT true AND " + s.before(firstOfKey) + " AND " + s.before(flood)
}

// before compares a row's position with a limit. NULL is no limit.
func (s Store) before(limitSQL string) string {
	return fmt.Sprintf(`coalesce(%s < %s, true)`, pgsession.Quote(s.Position), limitSQL)
}

// KeptAsDeadLetter reports whether any relay has recorded a position of a table as a dead letter. Position 0 always
// counts: the rows that predate the column share it, and any later row may be kept for one of their keys.
func (s Store) KeptAsDeadLetter(ctx context.Context, conn *pgx.Conn, table uint32, position int64) (recorded bool, _ error) {
	err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM `+s.selectSQL("outbox::oid", "outbox = $1::oid")+` p
		WHERE `+deadSQL+` && int8multirange(int8range(0, 1), int8range($2::int8, $2::int8 + 1)))`,
		table, position).Scan(&recorded)
	if err != nil {
		return false, fmt.Errorf("read the open dead letters in %s: %w", s.Table, err)
	}
	return recorded, nil
}
