package progress

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// Filler is a position that state.dead lists only because two ranges were joined. The positions themselves would
// take too much space, so state.filler holds their checksum: the sum of a hash of each.
//
// A join adds a position's hash, and a dead letter at a listed position subtracts it. So a dead letter is never in the
// sum, and a set of positions with that sum has none. This lets a redrive guess the filler from a dead-letter topic that
// it cannot trust: if a copy is missing for any reason, the guess includes a dead letter, and its checksum differs.

// fillerSQL is NULL if no filler is known, or if the checksum belongs to another list.
var fillerSQL = `nullif(split_part(p.state ->> 'filler', ` + listTagSQL(deadSQL) + `, 2), '')::numeric`

// listTagSQL returns the prefix that ties a checksum to its list. A build before 9cb72235 can unlist filler and leave the
// checksum behind, and a later dead letter at such a position would not be subtracted.
func listTagSQL(list string) string {
	return `left(encode(sha256((` + list + ` - ` + unnumberedSQL + `)::text::bytea), 'hex'), 16) || ':'`
}

// unusedSQL guesses the listed positions that never had a row, as after a rollback. It omits the ends of each range,
// because the relay also records some deleted rows as skipped.
const unusedSQL = `((SELECT coalesce(range_agg(int8range(lower(r), upper(r) - 1, '()')), '{}') FROM unnest(` + deadSQL + `) r)
	* coalesce(p.skipped, '{}'))`

// checksumSQL returns the checksum of a multirange. The hash of position n is h(n+1) - h(n), so that a range of any
// length needs only the hashes of its bounds.
func checksumSQL(set string) string {
	const hash = `('x' || encode(sha256(int8send(%s(part))), 'hex'))::bit(64)::int8::numeric`
	return fmt.Sprintf(`(SELECT coalesce(sum(`+hash+` - `+hash+`), 0) FROM unnest(%s) part)`, "upper", "lower", set)
}

// fillerWithoutSQL returns the stored checksum, less the listed positions of a set. One that was no filler, such as
// a duplicate dead letter, can only make a correct guess fail.
func fillerWithoutSQL(set string) string {
	return fmt.Sprintf(`coalesce(%s - %s, 0)`, fillerSQL, checksumSQL(deadSQL+" * "+set))
}

// Copies are the positions of the listed rows that seem to have a record in the dead-letter topic.
type Copies struct {
	All        cursor.Ranges
	Duplicated []int64 // those with more than one, in the order of their first records
}

// WithoutFiller returns a state's closable positions without the filler, as the text of a multirange. It returns "" unless
// the checksum proves that the rows without a copy are filler. It must run in the snapshot from which the state was read.
func (s Store) WithoutFiller(ctx context.Context, conn *pgx.Conn, state *RedriveState, copies Copies) (positions string, _ error) {
	s.Outbox = state.OID
	withRows := fmt.Sprintf(`(SELECT coalesce(range_agg(run), '{}') FROM (SELECT int8range(min(at), max(at), '[]') AS run
		FROM (SELECT at, at - dense_rank() OVER (ORDER BY at) AS island FROM unnest(%[3]s) listed(r), LATERAL (
			SELECT o.%[1]s::int8 FROM %[2]s o WHERE o.%[1]s >= lower(listed.r) AND o.%[1]s < upper(listed.r) ORDER BY o.%[1]s) found(at)) numbered
		GROUP BY island) runs)`, pgsession.Quote(s.Position), state.TableSQL, deadSQL)
	// The guesses are that none, all, or all used ones of the positions without a row were discarded dead letters.
	// A duplicate was subtracted only if its original was stored, which a crash prevents from some record on.
	sql := fmt.Sprintf(`SELECT ($3::text::int8multirange - filler)::text FROM %s p,
			LATERAL (SELECT %s - %s OFFSET 0) v(vacant),
			LATERAL (VALUES ('{}'::int8multirange), (vacant), (vacant - %s)) guess(discarded),
			LATERAL (SELECT %s - %s - $1::text::int8multirange - discarded OFFSET 0) rest(filler)
		WHERE %s - %s IN (SELECT 0 UNION ALL SELECT sum(%s) OVER (ORDER BY n) FROM unnest($2::int8[]) WITH ORDINALITY duplicate(at, n)) LIMIT 1`,
		s.rowsSQL(), deadSQL, withRows, unusedSQL, deadSQL, unnumberedSQL,
		checksumSQL("filler"), fillerSQL, checksumSQL("multirange(int8range(at, at + 1))"))
	err := conn.QueryRow(ctx, sql, string(copies.All.Multirange()), copies.Duplicated, state.Closable).Scan(&positions)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return "", fmt.Errorf("compare the open dead letters of %s with the dead-letter topic: %w", state.TableSQL, err)
	}
	return positions, nil
}
