package check

import (
	"fmt"
	"strconv"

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

// shortfalls warns about what such a topic would not get. The grant lets the relay read the cluster's defaults for it.
func (n *notes) shortfalls(check string, t *kafka.NewTopic, grant string) {
	for _, setting := range t.Rejected {
		n.warn(check, "", "the cluster rejects %s, so the topic will be created with the cluster's default for it", setting)
	}
	if t.MayLackMinInSync() {
		n.warn(check, grant, "the relay cannot read the cluster's min.insync.replicas, so it cannot raise a value of 1 to 2 for a new topic")
	}
}
