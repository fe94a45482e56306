// Package topicadvice has the advice about topics that both the relay's log and -check give.
package topicadvice

import "fmt"

// WhyFewerPartitions gives the likely cause of a topic with too few partitions, and the risk of the repair.
const WhyFewerPartitions = "a consumer that started first may have created it. Adding partitions moves keys, so do that only " +
	"when the consumers have read all of its events; see docs/recipes.md#adding-an-aggregate-type"

// CreateArgs returns the arguments with which kafka-topics.sh creates a topic. A count below 1 is left to the brokers.
func CreateArgs(topic string, partitions, replicas int) string {
	args := "--create --topic " + topic
	if partitions > 0 {
		args += fmt.Sprint(" --partitions ", partitions)
	}
	if replicas > 0 {
		args += fmt.Sprint(" --replication-factor ", replicas)
	}
	return args
}

// AddPartitions returns the command that raises a topic's partition count.
func AddPartitions(server, topic string, partitions int) string {
	return fmt.Sprintf("kafka-topics.sh --bootstrap-server %s --alter --topic %s --partitions %d", server, topic, partitions)
}
