package polling

import (
	"context"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/replication"
)

// pinSQL gives values the text that the WAL would, makes the commit durable whatever the
// database's default is, and turns row-level security into an error instead of a silent filter.
// JIT would compile for seconds when there are many gaps, and any plan but an index scan would
// sort a whole backlog at each read.
var pinSQL = replication.PinSQL(map[string]string{
	"synchronous_commit": "on", "row_security": "off", "jit": "off", "enable_bitmapscan": "off", "enable_seqscan": "off",
})

const beginSQL = `BEGIN TRANSACTION ISOLATION LEVEL READ COMMITTED`

// statement is a query with text parameters.
type statement struct {
	sql    string
	params [][]byte
	row    func(values [][]byte) error // nil ignores the result; values are valid only during the call
}

// transact runs statements in one pinned transaction and one round trip. After an error,
// which may be that of the commit, none of their results may be used.
func transact(ctx context.Context, conn *pgx.Conn, statements ...statement) error {
	all := append([]statement{{sql: beginSQL}, {sql: pinSQL}}, statements...)
	all = append(all, statement{sql: "COMMIT"})
	var batch pgconn.Batch
	for _, s := range all {
		batch.ExecParams(s.sql, s.params, nil, nil, nil)
	}
	results := conn.PgConn().ExecBatch(ctx, &batch)
	var rowErr error
	for i := 0; results.NextResult(); i++ {
		for rows := results.ResultReader(); rows.NextRow(); {
			if all[i].row != nil && rowErr == nil {
				rowErr = all[i].row(rows.Values())
			}
		}
	}
	if err := results.Close(); err != nil {
		conn.Exec(ctx, "ROLLBACK") //nolint:errcheck // if it fails, so does the next use of the connection
		return err
	}
	return rowErr
}

// pinned runs do in a pinned transaction with a timeout. It commits unless do fails.
func pinned(ctx context.Context, conn *pgx.Conn, do func(context.Context) error) error {
	ctx, cancel := asking(ctx)
	defer cancel()
	return passing(pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: beginSQL + "; " + pinSQL}, func(pgx.Tx) error { return do(ctx) }))
}

func integer(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func interval(d time.Duration) []byte {
	return append(strconv.AppendInt(nil, d.Microseconds(), 10), " microseconds"...)
}
