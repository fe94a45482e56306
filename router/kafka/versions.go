package kafka

import "github.com/outbox-relay/outbox-relay/internal/base/repair"

// The keys of the APIs that reveal what a broker supports.
const (
	createTopicsKey    = 19
	addPartitionsKey   = 24 // AddPartitionsToTxn
	endTxnKey          = 26
	describeConfigsKey = 32
)

// apiVersions is the highest version of each API that a broker lists.
type apiVersions map[int16]int16

// acceptsTopicDefaults is true from Kafka 2.4.
func (v apiVersions) acceptsTopicDefaults() bool { return v[createTopicsKey] >= 4 }

// produceOfKafka37 is the highest version of Produce in Kafka 3.7. Patch releases have the same API versions.
const produceOfKafka37 = 10

// capsMinInSync is true from Kafka 3.7, which requires no more in-sync replicas than a topic has replicas.
func (v apiVersions) capsMinInSync() bool { return v[produceKey] >= produceOfKafka37 }

func (v apiVersions) hasTransactions() bool {
	_, add := v[addPartitionsKey]
	_, end := v[endTxnKey]
	return add && end
}

// transactionRisk says why transactions may be unsafe on this broker, or returns "".
func (v apiVersions) transactionRisk(compression string) string {
	const verifyingAddPartitions = 4 // Kafka 3.6 (KIP-890)
	switch {
	case v[addPartitionsKey] < verifyingAddPartitions:
		return "the broker has the API versions of a Kafka before 3.6, where a delayed request can leave a transaction hanging " +
			"and block read_committed consumers; with Apache Kafka, use 3.6.1 or later"
	case v[produceKey] < produceOfKafka37 && compression != "none":
		return "the broker has the API versions of Kafka 3.6; 3.6.0 can reject valid compressed records in a transaction, " +
			"so use 3.6.1 or later, or " + repair.Option("compression.type") + "=none"
	}
	return ""
}
