package kafka

import (
	"cmp"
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

// durability is how safely a topic stores its records. A field is 0 if the cluster does not report it.
type durability struct {
	replicas  int
	minInSync int
}

// durabilityOf reads a response to CreateTopics. It reports these values since Kafka 2.4, and only to a principal
// with DescribeConfigs on the topic.
func durabilityOf(result *sarama.CreatableTopicResult) (d durability) {
	if result == nil {
		return d
	}
	d.replicas = max(0, int(result.ReplicationFactor))
	if setting := result.Configs[minInSyncSetting]; setting != nil && setting.Value != nil {
		d.minInSync, _ = strconv.Atoi(*setting.Value)
	}
	return d
}

// tryDefaults validates a topic without settings, to learn what the cluster gives one that does not ask for more.
func (c *conn) tryDefaults(cfg *Config, name string, spec topicSpec) (creation, error) {
	spec.replicas, spec.settings = cmp.Or(spec.replicas, brokerDefault), nil
	trial, err := c.createWithSettings(cfg, name, spec, true)
	if err != nil || !trial.isVerdictOnSettings() {
		return trial, err
	}
	// With KRaft, the trial shows the controller's minimum, but the brokers enforce their own. Reading that needs
	// DescribeConfigs on the cluster, so it is optional.
	if trial.minInSync < safeMinInSync {
		minimum, _ := c.brokerNumber(cfg, name, minInSyncSetting)
		trial.minInSync = max(trial.minInSync, minimum)
	}
	return trial, nil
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

// withReplicas returns the spec with a replication factor, and the minimum of in-sync replicas that it allows. It
// sets no minimum if the cluster's own is unknown, because that may be higher.
func (s topicSpec) withReplicas(replicas int, cluster durability) topicSpec {
	s.replicas = replicas
	if replicas == brokerDefault {
		replicas = cluster.replicas
	}
	if replicas >= safeReplicas && cluster.minInSync == 1 {
		s.settings = append(slices.Clip(s.settings), topicSetting{minInSyncSetting, strconv.Itoa(safeMinInSync)})
	}
	return s
}

// AdvisedReplicas returns the replication factor for a topic that the operator creates by hand, as an argument for
// CreateTopicArgs. A single broker leaves no choice.
func AdvisedReplicas(configured, brokers int) int {
	if configured != unsetReplicas || brokers < 2 {
		return configured
	}
	return min(safeReplicas, brokers)
}
