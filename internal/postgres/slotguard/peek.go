package slotguard

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/rowlimit"
)

// The server stores a function's whole result in a temporary file before it returns a row, so the slot is read in steps. But
// each step decodes again from the start of the oldest transaction that was open, which can be the start of the whole backlog.
const (
	// minStep is the WAL that a step reads, in bytes, unless a long transaction makes steps expensive.
	minStep = 128 << 20
	// stepGrowth makes a step much longer than the WAL that it must repeat, so that all steps together decode less
	// than three times the backlog.
	stepGrowth = 16
	// maxLimitedSteps bounds the steps that temp_file_limit can force, because each may decode the backlog again.
	maxLimitedSteps = 16
	// defaultMaxInsert applies to a connection without a limit for rows.
	defaultMaxInsert = 16 << 20
)

// Visitor receives the contents of a slot, without its updates and deletes.
type Visitor struct {
	// Message receives a pgoutput message, which is valid until it returns.
	Message func(message []byte) error
	// Oversized replaces Message for an insert above the connection's limit for rows, which stays on the server.
	Oversized func(relation uint32)
}

// Peek passes the messages that wait in a slot to a visitor, up to a WAL position. It reads a temporary copy, so it
// neither moves the slot nor disturbs its reader, but it needs a free slot. The copy ends with the call or the connection.
func Peek(ctx context.Context, conn *pgx.Conn, slot, publication string, until pglogrepl.LSN, visitor Visitor) error {
	// One transaction keeps a pooler from changing the backend, which owns the copy.
	err := pgsession.Tx{ReadOnly: true, Timeout: pgsession.NoTimeout}.Run(ctx, conn, func(ctx context.Context) error {
		c := slotCopy{conn: conn, publication: publication, visitor: visitor}
		var from pglogrepl.LSN
		err := conn.QueryRow(ctx, `SELECT slot_name::text, coalesce(lsn, '0/0')::text FROM pg_catalog.pg_copy_logical_replication_slot($1::text::name,
			('outbox_relay_peek_' || pg_catalog.pg_backend_pid())::name, true)`, slot).Scan(&c.name, &from)
		if err != nil {
			return err
		}
		if err := c.read(ctx, from, until); err != nil {
			return err
		}
		_, err = conn.Exec(ctx, `SELECT pg_catalog.pg_drop_replication_slot($1::text::name)`, c.name)
		return err
	})
	if err != nil {
		return fmt.Errorf("read a copy of replication slot %q: %w", slot, err)
	}
	return nil
}

// slotCopy is a temporary slot, which reading consumes.
type slotCopy struct {
	conn        *pgx.Conn
	name        string
	publication string
	visitor     Visitor
}

// read visits the transactions that committed between two positions.
func (c *slotCopy) read(ctx context.Context, from, until pglogrepl.LSN) error {
	longest, err := c.longestStep(ctx, until-min(from, until))
	if err != nil {
		return err
	}
	previous := from
	for {
		var restart pglogrepl.LSN
		err := c.conn.QueryRow(ctx, `SELECT coalesce(restart_lsn, '0/0')::text FROM pg_catalog.pg_replication_slots WHERE slot_name = $1`, c.name).Scan(&restart)
		if err != nil {
			return err
		}
		to := min(from+min(step(restart, previous), longest), until)
		if err := c.consume(ctx, to); err != nil || to == until {
			return err
		}
		previous, from = from, to
	}
}

// longestStep keeps a step's result below temp_file_limit, at which the server would reject the search. Messages can
// be larger than their WAL, so it allows a quarter of that limit.
func (c *slotCopy) longestStep(ctx context.Context, backlog pglogrepl.LSN) (pglogrepl.LSN, error) {
	var kilobytes int64
	if err := c.conn.QueryRow(ctx, `SELECT setting::int8 FROM pg_catalog.pg_settings WHERE name = 'temp_file_limit'`).Scan(&kilobytes); err != nil {
		return 0, err
	}
	if unlimited := kilobytes < 0; unlimited {
		return backlog, nil
	}
	return max(pglogrepl.LSN(kilobytes)*1024/4, backlog/maxLimitedSteps+1), nil
}

// step returns how much WAL to read next, if decoding begins at restart and the last step began at previous. A slot's
// restart_lsn trails by one step even without a long transaction, so only the WAL before that step counts as repeated.
func step(restart, previous pglogrepl.LSN) pglogrepl.LSN {
	return max(minStep, stepGrowth*(previous-min(restart, previous)))
}

// consumeSQL cuts an oversized insert after its type and its relation's OID.
const consumeSQL = `SELECT CASE WHEN oversized THEN pg_catalog.substr(data, 1, 5) ELSE data END, oversized
	FROM pg_catalog.pg_logical_slot_get_binary_changes($1::text::name, $2::text::pg_lsn, NULL,
			'proto_version', '1', 'publication_names', pg_catalog.quote_ident($3::text)),
		LATERAL (SELECT pg_catalog.chr(pg_catalog.get_byte(data, 0))) first_byte (kind),
		LATERAL (SELECT kind = 'I' AND pg_catalog.octet_length(data) > $4::text::int8) size (oversized)
	WHERE kind NOT IN ('U', 'D')`

// consume visits the transactions that committed before a position, and moves the copy there.
func (c *slotCopy) consume(ctx context.Context, to pglogrepl.LSN) error {
	maxInsert := cmp.Or(rowlimit.Limit(c.conn.PgConn()), defaultMaxInsert)
	params := [][]byte{[]byte(c.name), []byte(to.String()), []byte(c.publication), fmt.Append(nil, maxInsert)}
	// As text, a message would have twice its size. The rows of a ResultReader are not copied either.
	result := c.conn.PgConn().ExecParams(ctx, consumeSQL, params, nil, nil, []int16{pgx.BinaryFormatCode})
	var visitErr error
	for visitErr == nil && result.NextRow() {
		message, oversized := result.Values()[0], result.Values()[1][0] != 0
		if oversized {
			c.visitor.Oversized(binary.BigEndian.Uint32(message[1:]))
		} else {
			visitErr = c.visitor.Message(message)
		}
	}
	_, err := result.Close()
	return cmp.Or(visitErr, err)
}
