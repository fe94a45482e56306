package kafka

import (
	"fmt"
	"time"
)

// A cluster that is starting looks like one that has few brokers for good, and a topic keeps what it was created with.
// So if brokers seem to be missing, the relay creates a weaker topic only after their number has been constant for a while.

// brokerWaits are those periods.
type brokerWaits struct {
	forReplicas time.Duration // long, because adding replicas later takes a reassignment
	forMinimum  time.Duration // short, because the brokers are registered, and min.insync.replicas is easy to raise
}

var defaultBrokerWaits = brokerWaits{forReplicas: 5 * time.Minute, forMinimum: 30 * time.Second}

// expectedBrokers returns how many brokers the cluster is meant to have, as far as that matters for a new topic.
func (r topicRequest) expectedBrokers() int {
	return min(safeReplicas, max(len(r.cfg.BootstrapServers), r.brokers.number(offsetsReplicasSetting)))
}

// lacksBrokersFor reports whether a topic would get fewer replicas than it could once the expected brokers run.
func (r topicRequest) lacksBrokersFor(replicas int) bool {
	return max(replicas, len(r.brokers.listed)) < r.expectedBrokers()
}

// isWaiting reports whether the number of brokers has changed within the period. A validation predicts the outcome after it.
func (r topicRequest) isWaiting(period time.Duration) bool {
	if r.validate {
		return false
	}
	r.cfg.Brokers.Learn(r.brokers.listed)
	return time.Since(r.cfg.Brokers.Resized()) < period
}

func (r topicRequest) waitForReplicas() creation {
	return withheld(fmt.Sprintf("the cluster may still be starting: it lists %d of the %d brokers that bootstrap.servers or its %s suggests. "+
		"The relay waits up to %v for another broker, so that the topic gets its replicas. If the cluster is complete, set %s to %[1]d",
		len(r.brokers.listed), r.expectedBrokers(), offsetsReplicasSetting, r.cfg.brokerWaits.forReplicas, r.cfg.ReplicationOption(r.name)))
}

func (r topicRequest) waitForMinimum() creation {
	return withheld(fmt.Sprintf("only one of the cluster's brokers is running. The relay waits up to %v for another, so that the topic can have %s=%d",
		r.cfg.brokerWaits.forMinimum, minInSyncSetting, safeMinInSync))
}
