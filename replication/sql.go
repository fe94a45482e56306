package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/rowlimit"
	"github.com/outbox-relay/outbox-relay/schema"
)

// BeginReading opens a transaction that sees one moment: that of an exported snapshot, or now.
// Texts are those of the stream, also through a pooler. Rows come in the order in which they
// are stored: no parallel workers, and no scan that joins another in its middle. Row security
// would hide rows, so it is an error instead.
func BeginReading(ctx context.Context, conn *pgx.Conn, exported string) error {
	reading := stableReading()
	reading.ReadOnly, reading.Snapshot = true, exported
	reading.Settings["row_security"] = "off"
	// The reader may wait for Kafka or for the user. Its locks block no writer, and ReadRows restores the limit.
	reading.Settings[pgsession.IdleInTransaction] = "0"
	switch err := reading.Begin(ctx, conn); {
	case err == nil:
		return nil
	case exported != "" && errclass.Of(err) != errclass.Transient:
		// PostgreSQL reports a snapshot that has ended with the codes of a wrong option or a missing object.
		return errclass.Transient.Problem(errclass.ReasonConnection,
			"import the new slot's snapshot, which lasts only as long as the replication connection: %w", err)
	default:
		return fmt.Errorf("begin a read-only transaction: %w", err)
	}
}

// stableReading is a transaction in which a repeated query returns the same rows in the same order, as pgsession.ReadRows requires.
func stableReading() pgsession.Tx {
	return pgsession.Tx{Isolation: pgx.RepeatableRead, Timeout: pgsession.NoTimeout, Settings: pgsession.Settings{
		"synchronize_seqscans": "off", "max_parallel_workers_per_gather": "0", "jit": "off",
	}}
}

// ReadRows hands on the rows that a query finds in a table, as text and one by one, with
// bounded memory. It accepts one statement only, whatever a condition of the operator's holds.
// do may block for any time, and may keep nothing of what it is given. After an error, the
// connection must be closed.
func ReadRows(ctx context.Context, conn *pgx.Conn, rel *schema.Relation, sql string, do func([]schema.Datum) error) error {
	const idle = 'I'
	if conn.PgConn().TxStatus() == idle {
		return stableReading().Run(ctx, conn, func(ctx context.Context) error { return ReadRows(ctx, conn, rel, sql, do) })
	}
	defer rowlimit.Enable(conn.PgConn())()
	values := make([]schema.Datum, len(rel.Columns))
	var doErr error
	err := pgsession.ReadRows(ctx, conn, sql, func(row [][]byte) error {
		for i, b := range row {
			values[i] = schema.Datum{Kind: schema.Text, Bytes: b}
			if b == nil {
				values[i].Kind = schema.Null
			}
		}
		doErr = do(values)
		return doErr
	})
	if err != nil && doErr == nil {
		return Reading(rel, err)
	}
	return doErr
}

// Reading tells what a query for a table's rows has failed with. One that does not fit into
// memory would have failed each later one too.
func Reading(rel *schema.Relation, err error) error {
	err = fmt.Errorf("read the rows of %s: %w", rel, err)
	var long *pgproto3.ExceededMaxBodyLenErr
	switch {
	case errors.As(err, &long):
		return human("row_too_large", fmt.Errorf("%w: a row is %d MB, above the limit of %d MB. Find it with octet_length(column::text), then shorten or delete it",
			err, long.ActualBodyLen>>20, maxMessage>>20))
	case errors.Is(err, pgsession.ErrUnstableRows):
		return configuration("condition", err)
	case errclass.Reason(err) == repair.ReasonPrivilege:
		return fmt.Errorf("%w; if the table uses row-level security, the role needs BYPASSRLS. %s", err, repair.BypassHazard)
	}
	return err
}
