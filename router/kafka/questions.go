package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/IBM/sarama"
)

// What a cluster is asked, by a session and by Check alike. An error says that there
// was no answer; a refusal is one.

// metadata asks for brokers, topics and their leaders.
func (c *conn) metadata(req *sarama.MetadataRequest) (*sarama.MetadataResponse, error) {
	resp, err := c.broker.GetMetadata(req)
	if err == nil && len(resp.Brokers) == 0 {
		err = errors.New("it knows no broker, it is starting") // KAFKA-7924
	}
	if err != nil {
		return nil, fmt.Errorf("ask broker %s for topics: %w", c.addr, err)
	}
	return resp, nil
}

// takeID takes a producer id.
func (c *conn) takeID() (*sarama.InitProducerIDResponse, error) {
	resp, err := c.broker.InitProducerID(&sarama.InitProducerIDRequest{
		Version:            4,
		TransactionTimeout: math.MaxInt32 * time.Millisecond, // no transactions; what Java sends
		ProducerID:         nobody.id,
		ProducerEpoch:      nobody.epoch,
	})
	if err != nil {
		return nil, fmt.Errorf("ask broker %s for a producer id: %w", c.addr, err)
	}
	return resp, nil
}

// unidentified is why a broker gave none.
func unidentified(code sarama.KError) error {
	const doing = "ask for a producer id"
	if classify(code) == misconfigured {
		return configError(code, doing)
	}
	return fmt.Errorf("%s: %s (%w)", doing, codeName(code), code)
}

// creation is a broker's answer to the wish for a topic.
type creation struct {
	code     sarama.KError
	text     string // its words for it
	throttle time.Duration
}

// createTopic has a topic made as cfg wants it or, with validate, finds out whether it
// could be. Brokers that do not allow a topic's own settings are asked without them.
func (c *conn) createTopic(cfg *Config, name string, validate bool) (creation, error) {
	detail := &sarama.TopicDetail{NumPartitions: int32(cfg.TopicCreation.Partitions), ReplicationFactor: int16(cfg.TopicCreation.ReplicationFactor)}
	if name == cfg.DeadLetters.Topic {
		detail = cfg.DeadLetters.detail()
	}
	refusedSettings := []sarama.KError{sarama.ErrInvalidConfig, sarama.ErrPolicyViolation, sarama.ErrInvalidRequest}
	for {
		resp, err := c.broker.CreateTopics(sarama.NewCreateTopicsRequest(protocol, map[string]*sarama.TopicDetail{name: detail}, cfg.controlTimeout(), validate))
		if err == nil && resp.TopicErrors[name] == nil {
			err = sarama.ErrIncompleteResponse
		}
		if err != nil {
			return creation{}, fmt.Errorf("ask broker %s to create topic %q: %w", c.addr, name, err)
		}
		verdict := resp.TopicErrors[name]
		if detail.ConfigEntries != nil && slices.Contains(refusedSettings, verdict.Err) {
			detail.ConfigEntries = nil
			continue
		}
		text := verdict.Err.Error()
		if verdict.ErrMsg != nil {
			text = cmp.Or(*verdict.ErrMsg, text)
		}
		return creation{verdict.Err, text, resp.ThrottleTime}, nil
	}
}

// settings asks for some of a topic's or broker's settings.
func (c *conn) settings(of sarama.ConfigResourceType, name string, settings ...string) (map[string]string, error) {
	resp, err := c.broker.DescribeConfigs(&sarama.DescribeConfigsRequest{Version: 2, Resources: []*sarama.ConfigResource{
		{Type: of, Name: name, ConfigNames: settings}}})
	if err != nil {
		return nil, fmt.Errorf("ask broker %s for settings of %s: %w", c.addr, name, err)
	}
	found := make(map[string]string)
	for _, r := range resp.Resources {
		if code := sarama.KError(r.ErrorCode); code != sarama.ErrNoError {
			return nil, fmt.Errorf("%s (%w)", codeName(code), code)
		}
		for _, entry := range r.Configs {
			found[entry.Name] = entry.Value
		}
	}
	return found, nil
}
