package check

import (
	"context"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// transactions checks the requirements of -transactional.id without fencing a running relay.
func (n *notes) transactions(ctx context.Context, config kafka.Config) {
	const check = "transactions"
	facts, err := kafka.CheckTransactions(ctx, config, n.Transactions)
	if err != nil {
		n.fail(check, err)
		return
	}
	n.judge(check, facts.ACLs, "the principal may use transactional id %s and its receipts topic", n.Transactions.ID)
	for _, setting := range facts.UnknownSettings {
		n.ok(check, "the brokers' %s was not checked: %v", setting.Name, setting.Err)
	}
	if facts.VersionRisk != "" {
		n.warn(check, "", "%s", facts.VersionRisk)
	}
	if facts.Timeout != nil {
		n.fail(check, facts.Timeout)
	}
	if facts.StateReplicas > facts.Brokers {
		n.warn(check, "", "transaction.state.log.replication.factor is %d, but only %d brokers are available: "+
			"a cluster that has never used transactions cannot start a coordinator", facts.StateReplicas, facts.Brokers)
	}
	if n.Transactions.Timeout <= n.Kafka.RequestTimeout {
		n.warn(check, "", "-transaction.timeout.ms is not above -request.timeout.ms, so one lost response aborts a transaction")
	}
	if facts.ACLs == nil {
		n.receipts(facts)
	}
}

func (n *notes) receipts(facts *kafka.TransactionFacts) {
	topic := facts.Receipts
	check := "topic " + topic.Name
	if topic.Err != nil {
		n.fail(check, topic.Err)
		return
	}
	topic.MaxBytes = 0 // receipts are much smaller than max.request.size
	n.topic(&topic)
	if strings.Contains(facts.CleanupPolicy, "compact") {
		n.fail(check, daemon.Configuration(fmt.Errorf("its cleanup.policy is %s, which rejects receipts because they have no key. %s",
			facts.CleanupPolicy, compactedHazard("transactional.id"))),
			"kafka-configs.sh --alter --entity-type topics --entity-name "+topic.Name+" --add-config cleanup.policy=delete")
	}
	if facts.RetentionMs != "" && facts.RetentionMs != "-1" {
		n.warn(check, alter(topic.Name, "retention.ms", -1), "its retention.ms is %s: a longer downtime after a crash causes duplicates", facts.RetentionMs)
	}
}
