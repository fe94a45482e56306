package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/outbox-relay/outbox-relay/internal/kafka/brokerlist"
)

// The settings of a broker that concern new topics, besides minInSyncSetting.
const (
	autoCreateSetting      = "auto.create.topics.enable"
	partitionsSetting      = "num.partitions"
	replicasSetting        = "default.replication.factor"
	offsetsReplicasSetting = "offsets.topic.replication.factor"
)

// brokerConfig is what the brokers say about themselves before a topic is created.
type brokerConfig struct {
	listed   []*sarama.Broker // those that are running
	settings map[string]string
	// refusal is why a broker does not tell its settings. They need DescribeConfigs on the cluster, which is optional.
	refusal error
}

// describeBrokers fails for a transient error, because a topic must not be created on a guess that a retry would correct.
func (c *conn) describeBrokers(cfg *Config) (brokerConfig, error) {
	meta, err := c.metadata(brokerlist.Request(protocol))
	if err != nil {
		return brokerConfig{}, err
	}
	brokers := brokerConfig{listed: meta.Brokers}
	if _, supported := c.versions[describeConfigsKey]; !supported {
		return brokers, nil
	}
	k := checker{ctx: c.life, cfg: cfg, conn: c, brokers: meta.Brokers}
	brokers.settings, err = k.brokerSettings(autoCreateSetting, partitionsSetting, replicasSetting, offsetsReplicasSetting, minInSyncSetting)
	if code, ok := errors.AsType[sarama.KError](err); ok && !errors.As(err, new(unreachable)) && !kerr.IsRetriable(kerr.ErrorForCode(int16(code))) {
		brokers.refusal, err = err, nil
	}
	return brokers, err
}

// number returns a numeric setting, or 0 if it is unknown.
func (b brokerConfig) number(setting string) int {
	value, _ := strconv.Atoi(b.settings[setting])
	return value
}

// whyUnknown explains why a setting has no value.
func (b brokerConfig) whyUnknown(setting string) error {
	if b.refusal != nil {
		return b.refusal
	}
	return fmt.Errorf("the brokers do not report %s", setting)
}

// brokerSetting returns one setting of a broker.
func (k *checker) brokerSetting(name string) (string, error) {
	found, err := k.brokerSettings(name)
	if err == nil && found[name] == "" {
		err = fmt.Errorf("the brokers do not report %s", name)
	}
	return found[name], err
}

// brokerSettings asks a broker about itself, because each tells only its own settings. A bootstrap address does not
// say which broker it leads to, so that needs a connection to a listed address.
func (k *checker) brokerSettings(names ...string) (map[string]string, error) {
	c, addrs := k.conn, k.brokerAddrs()
	if !slices.Contains(addrs, c.addr) {
		var failed unreachable
		if c, failed = connector(k.connect).toAny(k.ctx, addrs); c == nil {
			return nil, failed
		}
		defer c.close()
	}
	broker := k.brokers[slices.Index(addrs, c.addr)]
	return c.settings(sarama.BrokerResource, fmt.Sprint(broker.ID()), names...)
}
