package slotguard

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/rowlimit"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// The server stores a function's whole result in a temporary file before it returns a row, so the slot is read in steps. But
// each step decodes again from the start of the oldest transaction that was open, which can be the start of the whole backlog.
const (
	// minStep is the WAL that a step reads, in bytes, unless a long transaction makes steps expensive.
	minStep = 128 << 20
	// stepGrowth makes a step much longer than the WAL that it must repeat, so that all steps together decode less
	// than three times the backlog. That does not hold for steps that maxLimitedMessages cuts short.
	stepGrowth = 16
	// maxLimitedMessages bounds a step under a temp_file_limit. The length of its WAL cannot do that, because the WAL
	// holds compressed values and the messages do not.
	maxLimitedMessages = 50_000
	// limitedShrink divides the messages of a step that has exceeded that limit. Each successful step doubles them again.
	limitedShrink = 16
	// defaultMaxInsert applies to a connection without a limit for rows.
	defaultMaxInsert = 16 << 20
)

// Visitor receives the contents of a slot, without its updates and deletes.
type Visitor struct {
	// Message receives a pgoutput message, which is valid until it returns.
	Message func(message []byte) error
	// Oversized replaces Message for an insert above the connection's limit for rows, which stays on the server.
	Oversized func(relation uint32)
	// Satisfied reports, between two steps, that the rest of the slot is not needed. It may be nil.
	Satisfied func() bool
}

// Peek passes the messages that wait in a slot to a visitor, up to a WAL position. It reads a temporary copy, so it
// neither moves the slot nor disturbs its reader, but it needs a free slot. The copy ends with the call or the connection.
//
// If the slot has a change from a time without the publication, Peek visits the earlier transactions before it fails.
func Peek(ctx context.Context, conn *pgx.Conn, slot, publication string, until pglogrepl.LSN, visitor Visitor) error {
	c := slotCopy{conn: conn, publication: publication, visitor: visitor, maxMessages: maxLimitedMessages}
	for {
		// One transaction keeps a pooler from changing the backend, which owns the copy.
		err := pgsession.Tx{ReadOnly: true, Timeout: pgsession.NoTimeout}.Run(ctx, conn, func(ctx context.Context) error {
			if err := c.create(ctx, slot); err != nil {
				return err
			}
			if err := c.read(ctx, until); err != nil {
				return err
			}
			_, err := conn.Exec(ctx, `SELECT pg_catalog.pg_drop_replication_slot($1::text::name)`, c.name)
			return err
		})
		switch {
		case errors.Is(err, errStepTooLarge):
			c.limited, c.maxMessages = true, max(1, c.maxMessages/limitedShrink)
		case err != nil:
			return fmt.Errorf("read a copy of replication slot %q: %w", slot, err)
		default:
			return nil
		}
	}
}

// errStepTooLarge asks for a smaller step. The failed one has returned no message, and its error has dropped the copy.
var errStepTooLarge = errors.New("a step exceeds temp_file_limit, or reaches a change that cannot be decoded")

// slotCopy is a temporary slot, which reading consumes.
type slotCopy struct {
	conn        *pgx.Conn
	name        string
	publication string
	visitor     Visitor

	visited     pglogrepl.LSN // the visitor has received the transactions that committed before it
	limited     bool          // the server has a temp_file_limit, or a step has failed
	maxMessages int           // of a limited step; the server still completes the last transaction
}

// create copies a slot, and skips what was read from an earlier copy.
func (c *slotCopy) create(ctx context.Context, slot string) error {
	var start pglogrepl.LSN
	var hasFileLimit bool
	err := c.conn.QueryRow(ctx, `SELECT slot_name::text, coalesce(lsn, '0/0')::text, pg_catalog.current_setting('temp_file_limit') <> '-1'
		FROM pg_catalog.pg_copy_logical_replication_slot($1::text::name, ('outbox_relay_peek_' || pg_catalog.pg_backend_pid())::name, true)`,
		slot).Scan(&c.name, &start, &hasFileLimit)
	c.limited = c.limited || hasFileLimit
	if err == nil && start < c.visited {
		_, err = c.conn.Exec(ctx, `SELECT pg_catalog.pg_replication_slot_advance($1::text::name, $2::text::pg_lsn)`, c.name, c.visited.String())
	}
	return err
}

// read visits the transactions that committed before a position.
func (c *slotCopy) read(ctx context.Context, until pglogrepl.LSN) error {
	const configurationLimitExceeded, undefinedObject = "53400", "42704"
	var previous, restart pglogrepl.LSN
	for {
		err := c.conn.QueryRow(ctx, `SELECT coalesce(restart_lsn, '0/0')::text, coalesce(confirmed_flush_lsn, '0/0')::text
			FROM pg_catalog.pg_replication_slots WHERE slot_name = $1`, c.name).Scan(&restart, &c.visited)
		// A step that has not moved the copy was at the end of the flushed WAL.
		if complete := previous != 0 && (c.visited >= until || c.visited == previous); err != nil || complete {
			return err
		}
		to := min(c.visited+step(restart, cmp.Or(previous, c.visited)), until)
		err = c.consume(ctx, to)
		if (sqlstate.Is(err, configurationLimitExceeded) || sqlstate.Is(err, undefinedObject)) && c.maxMessages > 1 {
			return errStepTooLarge
		}
		if err != nil || (to == until && !c.limited) || (c.visitor.Satisfied != nil && c.visitor.Satisfied()) {
			return err
		}
		previous, c.maxMessages = c.visited, min(2*c.maxMessages, maxLimitedMessages)
	}
}

// step returns how much WAL to read next, if decoding begins at restart and the last step began at previous. A slot's
// restart_lsn trails by one step even without a long transaction, so only the WAL before that step counts as repeated.
func step(restart, previous pglogrepl.LSN) pglogrepl.LSN {
	return max(minStep, stepGrowth*(previous-min(restart, previous)))
}

// consumeSQL cuts an oversized insert after its type and its relation's OID.
const consumeSQL = `SELECT CASE WHEN oversized THEN pg_catalog.substr(data, 1, 5) ELSE data END, oversized
	FROM pg_catalog.pg_logical_slot_get_binary_changes($1::text::name, $2::text::pg_lsn, $5::text::int4,
			'proto_version', '1', 'publication_names', pg_catalog.quote_ident($3::text)),
		LATERAL (SELECT pg_catalog.chr(pg_catalog.get_byte(data, 0))) first_byte (kind),
		LATERAL (SELECT kind = 'I' AND pg_catalog.octet_length(data) > $4::text::int8) size (oversized)
	WHERE kind NOT IN ('U', 'D')`

// consume visits the transactions that committed before a position, or as many as fit into a step, and moves the copy past them.
func (c *slotCopy) consume(ctx context.Context, to pglogrepl.LSN) error {
	maxInsert := cmp.Or(rowlimit.Limit(c.conn.PgConn()), defaultMaxInsert)
	var maxMessages []byte // NULL means all
	if c.limited {
		maxMessages = fmt.Append(nil, c.maxMessages)
	}
	params := [][]byte{[]byte(c.name), []byte(to.String()), []byte(c.publication), fmt.Append(nil, maxInsert), maxMessages}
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
