package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/schema"
)

// DefaultTransactionTimeout is the default of transaction.timeout.ms.
const DefaultTransactionTimeout = time.Minute

// Transactions configures exactly-once delivery.
type Transactions struct {
	// ID is shared by the producers that take over from each other (transactional.id).
	ID string
	// Timeout is how long a transaction may stay open (transaction.timeout.ms). Defaults to a minute.
	Timeout time.Duration
}

// Enabled reports whether an ID is set.
func (t Transactions) Enabled() bool { return t.ID != "" }

// ReceiptsTopic returns the topic that records which events are committed.
func (t Transactions) ReceiptsTopic() string { return t.ID + ".receipts" }

// Validate checks an enabled configuration without I/O.
func (t Transactions) Validate() error {
	if !t.Enabled() {
		return errors.New("transactional.id: it must not be empty")
	}
	if err := schema.CheckTopicName(t.ReceiptsTopic()); err != nil {
		return fmt.Errorf("transactional.id: it must form a valid topic name when .receipts is appended: %w", err)
	}
	return nil
}

func (t Transactions) timeout() time.Duration { return cmp.Or(t.Timeout, DefaultTransactionTimeout) }

// Replay describes a Source that starts again from a stored position after a failure. Each of its
// messages must then have the same record and the same LSN and Row, or Table and Position. Messages
// whose Row is 0 are delivered at least once.
type Replay struct {
	// Boundary reports how many messages the Source has produced so far, and how many of those
	// belong to complete source transactions. full means that no more can arrive before an
	// acknowledgement. Ready must become readable after any of these has changed.
	Boundary func() (complete, produced uint64, full bool)
	// Window is 0 for a Source that replays in the original order. Otherwise, Position identifies
	// its messages, and Window is how many of the newest committed ones are recognized.
	Window int
}

var (
	// ErrTransaction is wrapped by the errors with which RunTransactional abandons a transaction.
	// The next run finds out from the receipts whether it was committed.
	ErrTransaction = errors.New("cannot complete the Kafka transaction")
	// ErrFenced is also wrapped if another producer has taken over the transactional id.
	ErrFenced = errors.New("fenced by another producer")
)

// RunTransactional is like Run, but read_committed consumers see each message once, however often
// the Source replays it. The Source is told of acknowledgements only after their commit.
//
// It fences every other producer with the same id, so the caller must hold the exclusive right to
// read the Source. If it returns early, it may leave a transaction open until the next run or the
// timeout.
func (p *Producer) RunTransactional(ctx context.Context, src Source, cfg Transactions, replay Replay) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if !p.running.CompareAndSwap(false, true) {
		return errors.New("run producer: it is already running")
	}
	defer p.running.Store(false)

	var rejected error
	for {
		t := newTransactor(p, src, cfg, replay)
		err := t.run(ctx)
		record, ok := errors.AsType[*RecordError](err)
		if !ok {
			return cmp.Or(err, rejected)
		}
		// Later records may already be in the transaction. The next transactor aborts it, and
		// commits only what precedes the rejected record.
		earlier := newPrefixSource(src, t.messagesBefore(record.Message))
		rejected, src, replay.Boundary = err, earlier, earlier.boundary
	}
}

// prefixSource gives messages of another Source for the second time, and is then closed.
type prefixSource struct {
	Source
	left  []*Message
	total uint64
}

func newPrefixSource(src Source, messages []*Message) *prefixSource {
	return &prefixSource{Source: src, left: messages, total: uint64(len(messages))}
}

func (s *prefixSource) Take(dst []*Message) []*Message {
	dst, s.left = moveMessages(dst, s.left)
	return dst
}

func (s *prefixSource) Closed() bool { return len(s.left) == 0 }

func (s *prefixSource) boundary() (complete, produced uint64, full bool) {
	return s.total, s.total, true
}

// moveMessages fills dst up to its capacity, and returns it with what is left of src.
func moveMessages(dst, src []*Message) (filled, left []*Message) {
	n := min(cap(dst)-len(dst), len(src))
	return append(dst, src[:n]...), src[n:]
}
