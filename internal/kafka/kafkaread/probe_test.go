package kafkaread_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

func TestProbeRequestsNoTopics(t *testing.T) {
	t.Parallel()
	bootstrap, cluster := kafkatest.NewFake(t, 1, []string{"orders"})
	var request atomic.Pointer[kmsg.MetadataRequest]
	cluster.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		request.Store(r.(*kmsg.MetadataRequest))
		return nil, nil, false
	})
	reader := kafkaread.New(kafkaread.Config{
		Bootstrap: []string{bootstrap},
		Dial: func(_ context.Context, addr string) (kafkaread.Conn, error) {
			broker, config := sarama.NewBroker(addr), sarama.NewConfig()
			config.Version = sarama.V2_8_0_0
			closeOnce := sync.OnceFunc(func() { broker.Close() }) //nolint:errcheck // the probe is over
			return kafkaread.Conn{Broker: broker, Close: closeOnce}, broker.Open(config)
		},
	})
	if err := reader.ProbeBrokers(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	if topics := request.Load().Topics; topics == nil || len(topics) > 0 {
		t.Errorf("the request lists %#v, and nil stands for all topics", topics)
	}
}
