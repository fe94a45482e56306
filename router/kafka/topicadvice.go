package kafka

import (
	"fmt"
	"strings"
)

// This file has the advice about topics that both the relay's log and -check give.

// WhyFewerPartitions gives the likely cause of a topic with too few partitions, and the risk of the repair.
const WhyFewerPartitions = "a consumer that started first may have created it. Adding partitions moves keys, so do that only " +
	"when the consumers have read all of its events; see docs/recipes.md#adding-an-aggregate-type"

// CreateTopicArgs returns the arguments with which kafka-topics.sh creates a topic. A count below 1 is left to the brokers.
func CreateTopicArgs(topic string, partitions, replicas int) string {
	args := "--create --topic " + topic
	if partitions > 0 {
		args += fmt.Sprint(" --partitions ", partitions)
	}
	if replicas > 0 {
		args += fmt.Sprint(" --replication-factor ", replicas)
	}
	if replicas == safeReplicas { // with more replicas, the cluster's own minimum may be higher
		args += fmt.Sprint(" --config min.insync.replicas=", safeMinInSync)
	}
	return args
}

// AddPartitionsCommand returns the command that raises a topic's partition count.
func AddPartitionsCommand(server, topic string, partitions int) string {
	return fmt.Sprintf("kafka-topics.sh --bootstrap-server %s --alter --topic %s --partitions %d", server, topic, partitions)
}

// These parts of the producer's hints tell the operator to update the event's row.
const (
	CorrectTopic     = "correct the value that selects the topic, or the routing options"
	CorrectPartition = "correct the partition column, or "
	CorrectTimestamp = "correct the timestamp column, which is read as UTC, so that a local time can be hours ahead.\nTo let the waiting events through, "
)

// ForStreamedRow returns what remains of a hint for an event that is read from the WAL, where an update cannot change it.
// The result is "" if nothing remains.
func ForStreamedRow(hint string) string {
	if rest, found := strings.CutPrefix(hint, CorrectTimestamp); found {
		return rest + ". The timestamp column is read as UTC, so a writer's local time can be hours ahead"
	}
	return strings.TrimPrefix(strings.TrimPrefix(hint, CorrectTopic), CorrectPartition)
}
