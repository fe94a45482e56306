package cursor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// Unreadable stands for the value of a sequence that is locked, dropped or not granted.
const Unreadable = -1 << 63

// sequencesPerStatement bounds the locks that one transaction holds in PostgreSQL's shared lock table.
const sequencesPerStatement = 256

// Selecting from each sequence would take a weaker lock, but planning that query costs many times
// as much, and a pooler rules out prepared statements. The lock lasts only for the statement, and
// its timeout is below deadlock_timeout, so that a migration is never the victim of a deadlock.
const (
	sequencesSQL = `SELECT CASE WHEN pg_catalog.set_config('lock_timeout', '50ms', true) IS NOT NULL THEN ARRAY(
		SELECT %s FROM unnest($1::oid[]) s(id)) END`

	valueSQL = `coalesce(pg_catalog.pg_sequence_last_value(id), 0)`

	guardedValueSQL = `CASE WHEN pg_catalog.has_sequence_privilege(id, 'SELECT') AND id NOT IN (
			SELECT relation FROM pg_catalog.pg_locks WHERE locktype = 'relation'
				AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
				AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database()))
		THEN ` + valueSQL + ` ELSE '-9223372036854775808'::int8 END`
)

// SequenceReader finds the tables that have changed: an INSERT that is numbered by a sequence moves
// it, even before the commit. The zero value is ready to use.
type SequenceReader struct {
	guarded map[int]bool // the statements that last met an unreadable sequence
}

// Read returns the number that was last drawn from each sequence, or Unreadable. The number is 0 if
// none was drawn since the sequence was created or restarted. Read must not run in a transaction.
func (r *SequenceReader) Read(ctx context.Context, conn *pgx.Conn, sequences []uint32) ([]int64, error) {
	ctx, cancel := pinnedsql.Bound(ctx)
	defer cancel()
	if r.guarded == nil {
		r.guarded = make(map[int]bool)
	}
	all := make([]int64, 0, len(sequences))
	for chunk := range slices.Chunk(sequences, sequencesPerStatement) {
		values, err := readSequences(ctx, conn, chunk, r.guarded[len(all)])
		if isStatementError(conn, err) {
			values, err = readSequences(ctx, conn, chunk, true)
		}
		if isStatementError(conn, err) { // a sequence was locked after the guard had passed it
			values, err = slices.Repeat([]int64{Unreadable}, len(chunk)), nil
		}
		if err != nil {
			return nil, fmt.Errorf("read the sequences of the outbox tables: %w", err)
		}
		r.guarded[len(all)] = slices.Contains(values, Unreadable)
		all = append(all, values...)
	}
	return all, nil
}

func readSequences(ctx context.Context, conn *pgx.Conn, sequences []uint32, guarded bool) (values []int64, err error) {
	value := valueSQL
	if guarded {
		value = guardedValueSQL
	}
	sql := fmt.Sprintf(sequencesSQL, value)
	err = conn.QueryRow(ctx, sql, pgsession.Mode(conn, sql), sequences).Scan(&values)
	return values, err
}

// isStatementError reports whether the server rejected a statement and kept the connection.
func isStatementError(conn *pgx.Conn, err error) bool {
	return errors.As(err, new(*pgconn.PgError)) && !conn.IsClosed()
}
