package slotguard

import (
	"context"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// peekBatch bounds the messages of one query, because the server stores a function's whole result before it returns a row.
const peekBatch = 50_000

// Peek passes the pgoutput messages that wait in a slot to visit, up to a WAL position. It reads a temporary copy, so it
// neither moves the slot nor disturbs its reader, but it needs a free slot. The copy ends with the call or the connection.
func Peek(ctx context.Context, conn *pgx.Conn, slot, publication string, until pglogrepl.LSN, visit func(message []byte) error) error {
	// One transaction keeps a pooler from changing the backend, which owns the copy.
	err := pgsession.Tx{ReadOnly: true, Timeout: pgsession.NoTimeout}.Run(ctx, conn, func(ctx context.Context) error {
		var temporary string
		err := conn.QueryRow(ctx, `SELECT slot_name::text FROM pg_catalog.pg_copy_logical_replication_slot($1::text::name,
			('outbox_relay_peek_' || pg_catalog.pg_backend_pid())::name, true)`, slot).Scan(&temporary)
		for more := true; more && err == nil; {
			more, err = consume(ctx, conn, temporary, publication, until, visit)
		}
		if err != nil {
			return err
		}
		_, err = conn.Exec(ctx, `SELECT pg_catalog.pg_drop_replication_slot($1::text::name)`, temporary)
		return err
	})
	if err != nil {
		return fmt.Errorf("read a copy of replication slot %q: %w", slot, err)
	}
	return nil
}

// consume reads one batch, which ends with a whole transaction.
func consume(ctx context.Context, conn *pgx.Conn, slot, publication string, until pglogrepl.LSN, visit func([]byte) error) (more bool, _ error) {
	rows, err := conn.Query(ctx, `SELECT data FROM pg_catalog.pg_logical_slot_get_binary_changes($1::text::name, $2::text::pg_lsn, $3::int4,
		'proto_version', '1', 'publication_names', pg_catalog.quote_ident($4::text))`, slot, until.String(), peekBatch, publication)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	var count int
	for ; rows.Next(); count++ {
		var message []byte
		if err := rows.Scan(&message); err != nil {
			return false, err
		}
		if err := visit(message); err != nil {
			return false, err
		}
	}
	return count >= peekBatch, rows.Err()
}
