package replication

import (
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Handler is told what the stream carries, in its order, from the goroutine
// that runs the Stream. An error from any method ends the stream with it.
type Handler interface {
	// Begin opens a transaction. Everything up to Commit belongs to it.
	Begin(Begin) error
	// Relation announces a table before its first row and after each change to
	// it. It reports whether the table's rows are wanted; others are skipped.
	Relation(*schema.Relation) (wanted bool, err error)
	// Insert is one committed row. values holds one Datum a column.
	Insert(rel *schema.Relation, values []schema.Datum) error
	// Update is one committed change of a row. before is what the table's replica
	// identity shows of the old row: nil if none of that has changed, otherwise one
	// Datum a column, of which only those of the identity count unless full is set.
	// A column of values that is Unchanged was not sent.
	Update(rel *schema.Relation, before []schema.Datum, full bool, values []schema.Datum) error
	// Other is a DELETE or TRUNCATE of a wanted table.
	Other(rel *schema.Relation, op Op) error
	// Message is a message of pg_logical_emit_message, whatever its prefix, if
	// Config.Messages asks for any. One that is not transactional has a Begin and a
	// Commit of its own, with the time at which it was received.
	Message(Message) error
	// Commit closes the transaction.
	Commit(Commit) error
	// Keepalive tells how far the server has decoded: everything before it that
	// concerns this slot has been sent.
	Keepalive(walEnd pglogrepl.LSN) error
	// Tick is called several times a second, also from within Wait.
	Tick() error
	// Flush is called when the stream is about to wait for the network: what was
	// collected so far should be handed on now.
	Flush()
	// Confirmed is the position that may be confirmed to the server. It is never
	// lower than the Stream's Start and never goes back.
	Confirmed() pglogrepl.LSN
}

// Begin is the start of a transaction.
type Begin struct {
	CommitLSN  pglogrepl.LSN // start of its commit record; names the transaction
	CommitTime time.Time     // by this process's clock
	XID        uint32
	Age        time.Duration // of the transaction when the server began to send it, by the server's clock; 0 if that is not known
}

// Commit is the end of a transaction.
type Commit struct {
	CommitLSN pglogrepl.LSN // as in Begin
	EndLSN    pglogrepl.LSN // end of the commit record: the position to confirm
}

// Op is a kind of change other than INSERT.
type Op byte

// The kinds, by their letters in the protocol.
const (
	Update   Op = 'U'
	Delete   Op = 'D'
	Truncate Op = 'T'
)

// String returns the SQL command in lower case.
func (o Op) String() string {
	switch o {
	case Update:
		return "update"
	case Delete:
		return "delete"
	case Truncate:
		return "truncate"
	}
	return "unknown"
}

// Message is what pg_logical_emit_message wrote into the WAL.
type Message struct {
	// Transactional messages belong to the transaction that wrote them. Another one
	// is sent at once, before that transaction's Begin, even if it is rolled back; it
	// comes to the Handler in a transaction of its own.
	Transactional bool
	LSN           pglogrepl.LSN // end of the message's WAL record
	Prefix        string
	Content       []byte // valid until the next message is received
}

// message decodes a logical message. One that is not transactional has no commit;
// the end of its record is what may be confirmed, because the server sends it
// again to a stream that starts before.
func (d *Decoder) message(c *cursor, h Handler) error {
	m := Message{Transactional: c.byte()&1 != 0, LSN: pglogrepl.LSN(c.uint64()), Prefix: c.cstring()}
	m.Content = c.take(int(int32(c.uint32())))
	switch {
	case c.err != nil:
		return c.err
	case m.Transactional && !d.open:
		return fmt.Errorf("transactional message %s outside a transaction", m.LSN)
	case m.Transactional:
		return byHandler(h.Message(m))
	case d.open:
		return fmt.Errorf("message %s, which is not transactional, inside transaction %s", m.LSN, d.begin.CommitLSN)
	}
	// The name is in the record, so that whoever skips to behind it does not skip
	// the next record, which begins at m.LSN.
	d.begin = Begin{CommitLSN: m.LSN - 1, CommitTime: time.Now().Add(-d.skew)}
	if err := h.Begin(d.localBegin()); err != nil {
		return byHandler(err)
	}
	if err := h.Message(m); err != nil {
		return byHandler(err)
	}
	return byHandler(h.Commit(Commit{CommitLSN: m.LSN - 1, EndLSN: m.LSN}))
}

// Prefixes chooses the messages that are events by their prefix, as Debezium's
// connector does. The zero value chooses none, and then the server is not asked
// for messages.
type Prefixes struct {
	Include dbstate.List // message.prefix.include.list
	Exclude dbstate.List // message.prefix.exclude.list
}

// Enabled reports whether messages are wanted at all.
func (p *Prefixes) Enabled() bool { return !p.Include.Empty() || !p.Exclude.Empty() }

// Match reports whether messages of a prefix are events.
func (p *Prefixes) Match(prefix string) bool {
	return p.Include.Match(prefix) || !p.Exclude.Empty() && !p.Exclude.Match(prefix)
}

// validate reports lists that contradict each other.
func (p *Prefixes) validate() error {
	if p.Include.Empty() || p.Exclude.Empty() {
		return nil
	}
	return errors.New("message.prefix.include.list and message.prefix.exclude.list are mutually exclusive; set only one")
}
