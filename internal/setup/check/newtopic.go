package check

import (
	"fmt"
	"strconv"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// describeNew says how safely a topic that the relay creates would store its records.
func describeNew(t *kafka.NewTopic) string {
	count := func(n int) string {
		if n == 0 {
			return "the cluster's default"
		}
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("replicas: %s, min.insync.replicas: %s", count(t.Replicas), count(t.MinInSync))
}

// plannedTopic judges such a topic by the rules for an existing one, and warns about what it would not get. The grant
// lets the relay read the cluster's defaults for it.
func (n *notes) plannedTopic(check, name string, t *kafka.NewTopic, grant string) {
	for _, setting := range t.Rejected {
		n.warn(check, "", "the cluster rejects %s, so the topic will be created with the cluster's default for it", setting)
	}
	if t.HiddenDefaults {
		n.warn(check, grant, "the relay cannot read the cluster's defaults, so a new topic may get fewer replicas or a lower min.insync.replicas than those")
	}
	if t.MissingBrokers {
		n.warn(check, "", "brokers seem to be missing, as the cluster lists only %d. The relay waits a while for them before it creates a topic "+
			"with these values; see docs/kafka.md#while-brokers-are-missing", t.Brokers)
	}
	if t.Replicas == 0 {
		return
	}
	planned := kafka.TopicFacts{Name: name, Replicas: t.Replicas, InSync: min(t.Replicas, t.Brokers), MinInSync: t.MinInSync}
	first := len(n.found)
	n.durability(check, &planned, func(minimum int) string {
		switch {
		case t.MinInSync <= t.Replicas: // only a warning, and there is no topic to alter yet
			return ""
		case t.MinInSync <= t.Brokers:
			return repair.With(n.Kafka.ReplicationOption(name), strconv.Itoa(max(t.MinInSync, kafka.AdvisedReplicas(0, t.Brokers)))).String()
		}
		return fmt.Sprintf("add brokers, or set min.insync.replicas=%d on the brokers", minimum)
	})
	for i := first; i < len(n.found); i++ {
		n.found[i].Message = "for a new topic: " + n.found[i].Message
	}
}
