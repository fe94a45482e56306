package check

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// deadLetterRetention warns if Kafka can remove a dead letter while its row still exists. Unless the progress row
// lists the event, -resend dead-letters finds it only by its dead letter, and would then leave it out.
func (n *notes) deadLetterRetention(ctx context.Context, reader *kafkaread.Reader, facts *kafka.Facts) {
	const policy, retention = "cleanup.policy", "retention.ms"
	name := n.Kafka.DeadLetters.Topic
	describable := func(t kafka.TopicFacts) bool {
		return t.Name == name && !t.Missing && t.Err == nil && t.ConfigErr == nil
	}
	if !slices.ContainsFunc(facts.Topics, describable) {
		return // the check of the topic has said why
	}
	check := "topic " + name
	config, err := reader.TopicConfig(ctx, name, policy, retention)
	if err != nil {
		n.warn(check, "", "its retention was not checked: %v", err)
		return
	}
	if strings.Contains(config[policy], "compact") {
		n.warn(check, "kafka-configs.sh --alter --entity-type topics --entity-name "+name+" --add-config cleanup.policy=delete",
			"its cleanup.policy is %s: Kafka keeps only the last dead letter of each key, "+
				"and without polling or slot recovery, -resend dead-letters cannot find the others. %s",
			config[policy], compactedHazard("errors.deadletterqueue.topic.name"))
	}
	ms, err := strconv.ParseInt(config[retention], 10, 64)
	if err == nil && 0 <= ms && ms < n.RowRetention.Milliseconds() {
		n.warn(check, alter(name, retention, -1),
			"Kafka deletes dead letters after %s, but the pruner's retention keeps their rows for %s: "+
				"without polling or slot recovery, -resend dead-letters cannot find an event whose dead letter has expired",
			time.Duration(ms)*time.Millisecond, n.RowRetention)
	}
}
