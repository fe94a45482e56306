package progress

import (
	"context"
	"slices"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// While any old snapshot is open, as during a dump, PostgreSQL keeps every version of a progress row, and each
// statement visits all of them. So a checkpoint updates each row only once.
//
// Its limit has no margin for an idle server: the row may shrink, and what was left over could hide a skipped event.
const checkpointSQL = saveAllSkippedSQL + `, checkpoint_at = clock_timestamp(),
	start_position = least(start_position, nullif(w.done, '')::int8, (coalesce(nullif(w.state, '')::jsonb, p.state) ->> 'acked_above')::int8),
	slot_seen = CASE WHEN w.outbox = $13::oid THEN greatest(slot_seen, $14::text::pg_lsn) ELSE slot_seen END`

const checkpointResultSQL = ` RETURNING w.outbox, coalesce(slot_seen, '0/0')::text, pg_current_wal_insert_lsn()::text`

// SaveCheckpoints is SaveAll and RaiseLimit for a streaming relay, and must run in a transaction. limitRow is
// the Raised.Row of an earlier call, or 0 if rows may have been added or moved since.
func (s Store) SaveCheckpoints(ctx context.Context, conn *pgx.Conn, writes []Write, acked pglogrepl.LSN, limitRow uint32) (raised Raised, err error) {
	if !slices.ContainsFunc(writes, func(w Write) bool { return w.Row.oid == limitRow }) {
		// The limit comes first, because it can tell only then that the server is idle.
		if raised, err = s.RaiseLimit(ctx, conn, acked); err != nil {
			return raised, err
		}
		limitRow = 0
	}
	err = s.save(writes, checkpointSQL, func(sql string, args []any) (int64, error) {
		sql += checkpointResultSQL
		rows, err := conn.Query(ctx, sql, slices.Concat([]any{pgsession.Mode(conn, sql)}, args, []any{limitRow, acked.String()})...)
		if err != nil {
			return 0, err
		}
		var row Raised
		tag, err := pgx.ForEachRow(rows, []any{&row.Row, &row.Limit, &row.Barrier}, func() error {
			if row.Row == limitRow {
				raised = row
			}
			return nil
		})
		return tag.RowsAffected(), err
	})
	return raised, err
}
