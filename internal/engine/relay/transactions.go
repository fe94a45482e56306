package relay

import (
	"context"
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// aclCheckTimeout bounds the delay of a startup while Kafka is unresponsive.
const aclCheckTimeout = 5 * time.Second

// checkTransactionACLs fails before a slot is created or a snapshot is sent, and in a standby too.
func (r *Relay) checkTransactionACLs(ctx context.Context) error {
	if !r.cfg.Transactions.Enabled() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, aclCheckTimeout)
	defer cancel()
	return classify(r.cfg.Producer.MissingACLs(ctx, r.cfg.Transactions))
}

// runProducer uses the transactional id only while the session holds the slot or the lease.
// A snapshot or a resend holds neither, and would fence the leader.
func (s *session) runProducer(ctx context.Context, records kafka.Source) error {
	kind := s.source.Info().Kind
	if !s.cfg.Transactions.Enabled() || kind == source.KindSnapshot {
		return s.cfg.Producer.Run(ctx, records)
	}
	replay := kafka.Replay{Boundary: s.queue.Boundary}
	if kind == source.KindPolling {
		replay.Window = pollingWindow(s.cfg.Limits)
	}
	return s.cfg.Producer.RunTransactional(ctx, records, s.cfg.Transactions, replay)
}

// pollingWindow is how many committed events a polling session recognizes. A crash replays up to
// two queues of them, and a slot recovery everything since the checkpoint.
func pollingWindow(limits queue.Limits) int {
	const minimum = 1 << 17
	return max(minimum, 2*limits.MaxRecords())
}

// transactionError names the reason for the reconnect. The next session resolves the transaction.
func transactionError(err error) error {
	if errors.Is(err, kafka.ErrFenced) {
		return errclass.Transient.Problem("fenced", "%w", err)
	}
	return errclass.Transient.Problem("kafka_transaction", "%w", err)
}
