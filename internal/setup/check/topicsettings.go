package check

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// The topic settings that can make a broker reject a record, apart from max.message.bytes, which is in kafka.TopicFacts.
const (
	segmentBytes        = "segment.bytes"
	cleanupPolicy       = "cleanup.policy"
	timestampType       = "message.timestamp.type"
	timestampBefore     = "message.timestamp.before.max.ms"
	timestampAfter      = "message.timestamp.after.max.ms"
	timestampDifference = "message.timestamp.difference.max.ms" // the limit in both directions, before Kafka 4
)

// defaultTimestampAfter is Kafka 4's default for timestampAfter.
const defaultTimestampAfter = time.Hour

// maxArrivalAge generously bounds the age of a timestamp from the relay's clock when its record reaches a broker.
const maxArrivalAge = time.Minute

// topicConfig holds the settings that a cluster reports for one topic.
type topicConfig map[string]string

// limit returns a numeric setting, unless it is unlimited or the cluster does not report it.
func (c topicConfig) limit(name string) (value int64, limited bool) {
	value, err := strconv.ParseInt(c[name], 10, 64)
	return value, err == nil && value >= 0 && value < math.MaxInt64
}

// partitionCount warns about an event topic that something else has created with too few partitions.
func (n *notes) partitionCount(check string, t *kafka.TopicFacts) {
	if want := n.Kafka.TopicCreation.Partitions; t.Partitions < want && n.isEventTopic(t.Name) {
		n.warn(check, kafka.AddPartitionsCommand(n.Kafka.BootstrapServers[0], t.Name, want),
			"it has fewer partitions (%d) than topic.creation.default.partitions (%d): %s", t.Partitions, want, kafka.WhyFewerPartitions)
	}
}

// isEventTopic excludes the relay's own topics, whose names can fit the routing too.
func (n *notes) isEventTopic(name string) bool {
	isReceipts := n.Transactions.Enabled() && name == n.Transactions.ReceiptsTopic()
	return name != n.Kafka.DeadLetters.Topic && !isReceipts
}

// rejectingSettings warns about the settings for which the broker would reject some records of a topic.
func (n *notes) rejectingSettings(ctx context.Context, reader *kafkaread.Reader, t *kafka.TopicFacts) {
	if t.Missing || t.Err != nil || t.ConfigErr != nil {
		return // the check of the topic has said why
	}
	check := "topic " + t.Name
	values, err := reader.TopicConfig(ctx, t.Name, segmentBytes, cleanupPolicy, timestampType, timestampBefore, timestampAfter, timestampDifference)
	if err != nil {
		n.warn(check, "", "some of its settings were not checked: %v", err)
		return
	}
	config, largest := topicConfig(values), n.Kafka.MaxRequestSize
	if size, limited := config.limit(segmentBytes); limited && size < int64(largest) {
		n.warn(check, alter(t.Name, segmentBytes, largest),
			"its %s %d is less than -max.request.size %d: the broker rejects records between these sizes", segmentBytes, size, largest)
	}
	if strings.Contains(config[cleanupPolicy], "compact") && n.isEventTopic(t.Name) {
		n.compaction(check, config[cleanupPolicy])
	}
	if config[timestampType] != "LogAppendTime" { // with which the broker ignores the record's timestamp
		n.timestampLimits(check, t.Name, config)
	}
}

// compaction warns about a compacted event topic, unless the relay sends tombstones, which are meant for such topics.
func (n *notes) compaction(check, policy string) {
	const effect = "its %s is %s: the broker rejects events without a key, and keeps only the newest event of each key"
	if n.RouterOptions.RouteTombstoneOnEmptyPayload {
		n.ok(check, effect, cleanupPolicy, policy)
		return
	}
	// No command is printed: on a topic that is compacted on purpose, the policy delete would remove its old records.
	n.warn(check, "", effect+"; if that is not intended, set %[1]s=delete", cleanupPolicy, policy)
}

func (n *notes) timestampLimits(check, topic string, config topicConfig) {
	for _, name := range []string{timestampBefore, timestampDifference} {
		if ms, limited := config.limit(name); limited && (n.RouterOptions.EventTimestamp != "" || ms < maxArrivalAge.Milliseconds()) {
			n.warn(check, alter(topic, name, int64(math.MaxInt64)),
				"its %s is %d: the broker rejects records with an older timestamp, such as those that had to wait", name, ms)
		}
	}
	switch ms, limited := config.limit(timestampAfter); {
	case limited && ms < defaultTimestampAfter.Milliseconds():
		n.warn(check, alter(topic, timestampAfter, defaultTimestampAfter.Milliseconds()),
			"its %s is %d: the broker rejects records whose timestamp is further ahead of its clock", timestampAfter, ms)
	case limited && n.RouterOptions.EventTimestamp != "" && n.isEventTopic(topic):
		n.ok(check, "its %s is %d, so the column %s must not be further in the future; it is read as UTC, so a local time can be too far ahead",
			timestampAfter, ms, n.RouterOptions.EventTimestamp)
	}
}
