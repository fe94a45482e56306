package kafkaread_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

func TestTopicConfigWaitsOnlyForATopicThatExists(t *testing.T) {
	t.Parallel()
	addr, cluster := kafkatest.NewFake(t, 1, []string{"new"})
	reader := kafkaread.New(kafkaread.Config{
		Bootstrap:    []string{addr},
		Backoff:      func(int) time.Duration { return time.Millisecond },
		RetryTimeout: 10 * time.Second,
		Dial: func(_ context.Context, addr string) (kafkaread.Conn, error) {
			broker, config := sarama.NewBroker(addr), sarama.NewConfig()
			config.Version = sarama.V2_8_0_0
			closeBroker := func() { broker.Close() } //nolint:errcheck // the test is over
			return kafkaread.Conn{Broker: broker, Close: closeBroker}, broker.Open(config)
		},
	})
	defer reader.Close()
	if _, err := reader.TopicConfig(t.Context(), "deleted", "cleanup.policy"); !errors.Is(err, kafkaread.ErrUnknownTopic) {
		t.Errorf("a deleted topic: got %v, want %v", err, kafkaread.ErrUnknownTopic)
	}

	for range 10 {
		cluster.ControlKey(kmsg.DescribeConfigs.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			unknown := []kmsg.DescribeConfigsResponseResource{{ErrorCode: int16(sarama.ErrUnknownTopicOrPartition)}}
			return &kmsg.DescribeConfigsResponse{Version: request.GetVersion(), Resources: unknown}, nil, true
		})
	}
	if _, err := reader.TopicConfig(t.Context(), "new", "cleanup.policy"); err != nil {
		t.Errorf("a topic that a broker learns of late: %v", err)
	}
}
