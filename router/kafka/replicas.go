package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/IBM/sarama"
)

// A topic with safeReplicas and safeMinInSync keeps its acknowledged records, and accepts new ones, after the loss of
// one broker. Kafka's own default for both is 1.
const (
	safeReplicas  = 3
	safeMinInSync = 2
)

const minInSyncSetting = "min.insync.replicas"

// unsetReplicas, as a replication factor, leaves the choice to replicaChoices.
const unsetReplicas = 0

// reportedTopic reads a response to CreateTopics. It reports the topic's values since Kafka 2.4, and only to a principal
// with DescribeConfigs on the topic.
func reportedTopic(result *sarama.CreatableTopicResult) (topic NewTopic) {
	if result == nil {
		return topic
	}
	topic.Replicas = max(0, int(result.ReplicationFactor))
	topic.HiddenDefaults = result.TopicConfigErrorCode == sarama.ErrTopicAuthorizationFailed
	if setting := result.Configs[minInSyncSetting]; setting != nil && setting.Value != nil {
		topic.MinInSync, _ = strconv.Atoi(*setting.Value)
	}
	return topic
}

// tryDefaults validates a topic without settings, to learn what the cluster gives one that does not ask for more.
func (r topicRequest) tryDefaults(spec topicSpec) (creation, error) {
	spec.replicas, spec.settings = cmp.Or(spec.replicas, brokerDefault), nil
	trial, err := r.validating().createWithSettings(spec)
	// With KRaft, the trial shows the controller's minimum, but the brokers enforce their own.
	if trial.MinInSync < safeMinInSync {
		trial.MinInSync = max(trial.MinInSync, r.brokers.number(minInSyncSetting))
	}
	return trial, err
}

// replicaChoices returns the replication factors to request, until the cluster accepts one. Counting the listed
// brokers would miss those that are restarting, on which a KRaft cluster still places replicas.
func replicaChoices(configured, clusterDefault int) []int {
	if configured != unsetReplicas {
		return []int{configured}
	}
	var choices []int
	for replicas := safeReplicas; replicas > max(1, clusterDefault); replicas-- {
		choices = append(choices, replicas)
	}
	return append(choices, brokerDefault)
}

// createWithReplicas requests the topic with one of the replicaChoices, and the minimum of in-sync replicas that suits it.
func (r topicRequest) createWithReplicas(spec topicSpec, choice int, cluster NewTopic) (creation, error) {
	replicas := choice
	if choice == brokerDefault {
		replicas = cluster.Replicas
	}
	lacksReplicas := spec.replicas == unsetReplicas && r.lacksBrokersFor(replicas)
	needsMinimum := spec.replicas != brokerDefault && needsSafeMinimum(replicas, cluster)
	// With a minimum of 2, a topic would accept no record until a second broker runs, which may be never.
	lacksMinimum := needsMinimum && len(r.brokers.listed) < safeMinInSync
	spec.replicas = choice
	switch {
	case lacksReplicas && r.isWaiting(r.cfg.brokerWaits.forReplicas):
		return r.waitForReplicas(), nil
	case lacksMinimum && r.isWaiting(r.cfg.brokerWaits.forMinimum):
		// A cluster that has never had more than one broker rejects the replicas, and is not waited for.
		if trial, err := r.validating().createWithSettings(spec); err != nil || trial.code != sarama.ErrNoError {
			return trial, err
		}
		return r.waitForMinimum(), nil
	case needsMinimum && !lacksMinimum:
		spec.settings = append(slices.Clip(spec.settings), topicSetting{minInSyncSetting, strconv.Itoa(safeMinInSync)})
	case 0 < replicas && replicas < cluster.MinInSync && !r.conn.versions.capsMinInSync() && !r.validate:
		return withheld(fmt.Sprintf("with %d replicas, it would accept no record, because the cluster's %s is %d. "+
			"Set %s to at least that, or create the topic with a lower minimum", replicas, minInSyncSetting, cluster.MinInSync, r.cfg.ReplicationOption(r.name))), nil
	}
	made, err := r.createWithSettings(spec)
	made.MissingBrokers = lacksReplicas || lacksMinimum
	return made, err
}

// needsSafeMinimum reports whether a topic must ask for safeMinInSync. If the cluster's own minimum is unknown, it is
// most likely Kafka's default, and with three replicas a higher one would stop the topic whenever a broker restarts.
func needsSafeMinimum(replicas int, cluster NewTopic) bool {
	if cluster.MinInSync == 0 {
		hasNoSuchSetting := cluster.Replicas > 0 && !cluster.HiddenDefaults // as with Redpanda, which waits for a majority
		return replicas == safeReplicas && !hasNoSuchSetting
	}
	return replicas >= safeReplicas && cluster.MinInSync < safeMinInSync
}

// AdvisedReplicas returns the replication factor for a topic that the operator creates by hand, as an argument for
// CreateTopicArgs. A single broker leaves no choice.
func AdvisedReplicas(configured, brokers int) int {
	if configured != unsetReplicas || brokers < 2 {
		return configured
	}
	return min(safeReplicas, brokers)
}
