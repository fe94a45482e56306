package settings

import (
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func (s *Settings) declareTransactions(g *options.Group) {
	t := &s.Relay.Transactions
	g.String(&t.ID, "transactional.id", "",
		"deliver exactly once to read_committed consumers, in Kafka transactions with this `id`; a leader and its standbys share it, other deployments must not; empty delivers at least once")
	g.Duration(&t.Timeout, "transaction.timeout.ms", kafka.DefaultTransactionTimeout, "how long a Kafka transaction may stay open before the brokers abort it",
		options.AtLeast(time.Second), options.AtMost(24*time.Hour))
}

func (s *Settings) checkTransactions() error {
	t := &s.Relay.Transactions
	if !t.Enabled() {
		return nil
	}
	if topic := t.ReceiptsTopic(); topic == s.Kafka.DeadLetters.Topic || topic == s.Targets().Fixed {
		return fmt.Errorf("transactional.id: its receipts topic %q is also configured for events or dead letters; choose another id", topic)
	}
	return t.Validate()
}
