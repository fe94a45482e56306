package kafka

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/IBM/sarama"
)

// A broker with auto.create.topics.enable creates a topic for any client that looks it up, by default with one replica.
// So the relay's lookups do not allow that. Where the brokers would create a topic, the relay creates it itself.

// creator says who creates a missing topic.
type creator int

const (
	byRelay    creator = iota
	byOperator         // the topic's events wait until then
	byService          // automatically, if at all: it has no CreateTopics, or does not say whether it creates topics
)

// createMissing creates an event topic or the dead-letter topic, unless that is left to another creator. With validate,
// it only finds out what would happen.
func (c *conn) createMissing(cfg *Config, name string, validate bool) (creation, error) {
	if _, supported := c.versions[createTopicsKey]; !supported {
		return leftTo(byService, "the cluster does not support CreateTopics"), nil
	}
	brokers, err := c.describeBrokers(cfg)
	if err != nil {
		return creation{}, err
	}
	spec, requested := cfg.specOf(name), cfg.creates(name)
	if !requested {
		switch enabled, err := strconv.ParseBool(brokers.settings[autoCreateSetting]); {
		case errors.Is(brokers.refusal, sarama.ErrClusterAuthorizationFailed):
			// Kafka's default is true, and the brokers too would require the ACL Create. So that ACL decides.
		case err != nil:
			return leftTo(byService, fmt.Sprintf("the brokers' %s cannot be read: %v", autoCreateSetting, brokers.whyUnknown(autoCreateSetting))), nil
		case !enabled:
			return leftTo(byOperator, fmt.Sprintf("the brokers' %s is off", autoCreateSetting)), nil
		}
		spec = spec.withBrokerDefaults(brokers)
	}
	made, err := topicRequest{c, cfg, name, brokers, validate}.create(spec)
	switch {
	case made.code == sarama.ErrUnsupportedVersion:
		return leftTo(byService, "the cluster does not support CreateTopics: "+made.text), nil
	case made.isDenied() && !requested:
		return leftTo(byOperator, "the principal may not create it"), nil
	}
	return made, err
}

func leftTo(other creator, why string) creation {
	return creation{creator: other, code: sarama.ErrUnknownTopicOrPartition, text: why}
}

// withBrokerDefaults keeps the counts that automatic creation would give a topic. With KRaft, it uses those of the
// broker, whereas brokerDefault in a request selects those of the controller, which is often left at 1.
func (s topicSpec) withBrokerDefaults(brokers brokerConfig) topicSpec {
	if partitions := brokers.number(partitionsSetting); s.partitions == brokerDefault && partitions > 1 {
		s.partitions = partitions
	}
	replicas := brokers.number(replicasSetting)
	if (s.replicas == unsetReplicas && replicas >= safeReplicas) || (s.replicas == brokerDefault && replicas > 1) {
		s.replicas = replicas
	}
	return s
}

// creates reports whether the options ask the relay to create a missing topic, whatever the brokers would do. It always
// creates the dead-letter topic, as Connect does.
func (c *Config) creates(topic string) bool {
	return c.TopicCreation.Enable || topic == c.DeadLetters.Topic
}
