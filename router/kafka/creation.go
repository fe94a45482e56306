package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/rs/zerolog"
)

// brokerDefault, as a number of partitions or replicas, leaves the choice to the broker.
const brokerDefault = -1

// topicSpec is how a topic is to be created.
type topicSpec struct {
	partitions int
	replicas   int
	settings   []topicSetting // the most important first
}

type topicSetting struct{ name, value string }

// creation is a broker's response to the request for a topic.
type creation struct {
	code     sarama.KError
	text     string // its words for it
	throttle time.Duration
	rejected []string // settings, as name=value, that had to be omitted
	durability
}

// NewTopic describes a topic as the relay would create it.
type NewTopic struct {
	Replicas  int      // 0 if it is the brokers' default, and that is unknown
	MinInSync int      // the same
	Rejected  []string // settings, as name=value, that the cluster rejects
}

// MayLackMinInSync reports that the topic has the replicas for min.insync.replicas=2, but gets the cluster's
// unknown default instead.
func (t *NewTopic) MayLackMinInSync() bool { return t.Replicas >= safeReplicas && t.MinInSync == 0 }

func (made creation) newTopic() *NewTopic {
	return &NewTopic{Replicas: made.replicas, MinInSync: made.minInSync, Rejected: made.rejected}
}

// createTopic creates a topic as cfg describes it or, with validate, finds out whether it could.
func (c *conn) createTopic(cfg *Config, name string, validate bool) (creation, error) {
	return c.createTopicWith(cfg, name, cfg.specOf(name), validate)
}

// specOf returns how a topic is to be created.
func (c *Config) specOf(topic string) topicSpec {
	if topic == c.DeadLetters.Topic {
		return c.DeadLetters.spec()
	}
	return topicSpec{partitions: c.TopicCreation.Partitions, replicas: c.TopicCreation.ReplicationFactor}
}

// rejections are the codes with which clusters and hosted services reject a topic's settings.
var rejections = []sarama.KError{sarama.ErrInvalidConfig, sarama.ErrPolicyViolation, sarama.ErrInvalidRequest}

// isVerdictOnSettings reports that the cluster has accepted or rejected the settings, and not failed for another reason.
func (made creation) isVerdictOnSettings() bool {
	return made.code == sarama.ErrNoError || slices.Contains(rejections, made.code)
}

// createTopicWith creates the most durable topic that the spec allows and the cluster accepts.
func (c *conn) createTopicWith(cfg *Config, name string, spec topicSpec, validate bool) (made creation, err error) {
	if spec.replicas != unsetReplicas && spec.replicas < safeReplicas {
		return c.createWithSettings(cfg, name, spec, validate)
	}
	trial, err := c.tryDefaults(cfg, name, spec)
	if err != nil || !trial.isVerdictOnSettings() {
		return trial, err // a transient failure, such as too few brokers for the default, must not weaken the topic for good
	}
	cluster := trial.durability
	var rejectedCounts []string
	for _, replicas := range replicaChoices(spec.replicas, cluster.replicas) {
		made, err = c.createWithSettings(cfg, name, spec.withReplicas(replicas, cluster), validate)
		if slices.Contains(rejections, made.code) {
			rejectedCounts = append(rejectedCounts, fmt.Sprint("replication.factor=", replicas))
		} else if made.code != sarama.ErrInvalidReplicationFactor { // which means too few brokers
			break
		}
	}
	if made.code == sarama.ErrNoError {
		made.rejected = append(made.rejected, rejectedCounts...)
		made.minInSync = max(made.minInSync, cluster.minInSync)
	}
	return made, err
}

// createWithSettings keeps as many of the settings as the cluster accepts. A rejection does not name
// its setting reliably, so the subsets are tried in descending order of importance.
func (c *conn) createWithSettings(cfg *Config, name string, spec topicSpec, validate bool) (creation, error) {
	defaultsErr := c.resolveDefaults(cfg, name, &spec)
	for subset := 1<<len(spec.settings) - 1; ; subset-- {
		detail, omitted := spec.detail(subset)
		made, err := c.requestTopic(cfg, name, detail, validate)
		switch {
		case err != nil:
			return creation{}, err
		case subset > 0 && slices.Contains(rejections, made.code):
			continue
		case made.code == sarama.ErrNoError:
			made.rejected = omitted
		case defaultsErr != nil:
			made.text += fmt.Sprintf(" (before Kafka 2.4, set topic.creation.default.partitions and %s, because the broker's defaults cannot be read: %v)",
				cfg.replicationOption(name), defaultsErr)
		}
		return made, nil
	}
}

// detail includes the settings whose bit is set in subset. The first setting has the highest bit.
func (s topicSpec) detail(subset int) (detail *sarama.TopicDetail, omitted []string) {
	detail = &sarama.TopicDetail{NumPartitions: int32(s.partitions), ReplicationFactor: int16(s.replicas), ConfigEntries: map[string]*string{}}
	for i, setting := range s.settings {
		if subset&(1<<(len(s.settings)-1-i)) != 0 {
			detail.ConfigEntries[setting.name] = &setting.value
		} else {
			omitted = append(omitted, setting.name+"="+setting.value)
		}
	}
	return detail, omitted
}

func (c *conn) requestTopic(cfg *Config, name string, detail *sarama.TopicDetail, validate bool) (creation, error) {
	resp, err := c.broker.CreateTopics(sarama.NewCreateTopicsRequest(protocol, map[string]*sarama.TopicDetail{name: detail}, cfg.controlTimeout(), validate))
	if err == nil && resp.TopicErrors[name] == nil {
		err = sarama.ErrIncompleteResponse
	}
	if err != nil {
		return creation{}, fmt.Errorf("create topic %q at broker %s: %w", name, c.addr, err)
	}
	verdict := resp.TopicErrors[name]
	text := verdict.Err.Error()
	if verdict.ErrMsg != nil {
		text = cmp.Or(*verdict.ErrMsg, text)
	}
	made := creation{code: verdict.Err, text: text, throttle: resp.ThrottleTime, durability: durabilityOf(resp.TopicResults[name])}
	made.replicas = max(made.replicas, int(detail.ReplicationFactor))
	if detail.ConfigEntries[minInSyncSetting] != nil {
		made.minInSync = safeMinInSync
	}
	return made, nil
}

// resolveDefaults replaces brokerDefault for brokers before Kafka 2.4, which reject it (KIP-464).
func (c *conn) resolveDefaults(cfg *Config, name string, spec *topicSpec) error {
	if c.versions.acceptsTopicDefaults() {
		return nil
	}
	for setting, count := range map[string]*int{"num.partitions": &spec.partitions, "default.replication.factor": &spec.replicas} {
		if *count != brokerDefault {
			continue
		}
		value, err := c.brokerNumber(cfg, name, setting)
		if err != nil {
			return err
		}
		*count = value
	}
	return nil
}

// brokerNumber reads a numeric setting of the brokers. The topic only keeps the metadata response small.
func (c *conn) brokerNumber(cfg *Config, topic, setting string) (int, error) {
	meta, err := c.metadata(sarama.NewMetadataRequest(protocol, []string{topic}))
	if err != nil {
		return 0, err
	}
	k := checker{ctx: c.life, cfg: cfg, brokers: meta.Brokers}
	text, err := k.brokerSetting(setting)
	if err != nil {
		return 0, err
	}
	value, err := strconv.Atoi(text)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", setting, err)
	}
	return value, nil
}

// replicationOption names the option with the replication factor of a topic that is created.
func (c *Config) replicationOption(topic string) string {
	if topic == c.DeadLetters.Topic {
		return "errors.deadletterqueue.topic.replication.factor"
	}
	return "topic.creation.default.replication.factor"
}

// logShortfalls warns about what a new topic did not get.
func (made creation) logShortfalls(log *zerolog.Logger, topic string) {
	for _, setting := range made.rejected {
		log.Warn().Str("topic", topic).Str("setting", setting).Msg("the cluster rejected a setting of the new topic; its own default applies")
	}
	if made.code == sarama.ErrNoError && made.newTopic().MayLackMinInSync() {
		log.Warn().Str("topic", topic).Msg("the new topic has the cluster's min.insync.replicas, which the relay cannot read " +
			"without DescribeConfigs on the topic; if it is 1, raise it to 2")
	}
}
