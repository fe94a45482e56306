package upgrade_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

var retryTimeoutArgs = []string{
	"-errors.retry.timeout=500", "-errors.retry.delay.max.ms=50", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=" + deadLetterTopic,
}

func TestRetryTimeoutExitsDuringAnOutage(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.setUpStreaming(t, current(t))
	relay := d.relay(t, current(t), retryTimeoutArgs...).Streaming(t)
	d.brokerDown.Store(true)
	d.writeEvents(t)
	relay.MustEnd(t, exitRestart, "errors.retry.timeout expired")
	d.brokerDown.Store(false)
	d.relay(t, current(t))
	d.requireDelivered(t)
}

func TestRetryTimeoutDeadLettersWhatABrokerKeepsRejecting(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.setUpStreaming(t, current(t))
	var rejecting atomic.Bool
	rejecting.Store(true)
	d.rejectEvents(&rejecting)
	relay := d.relay(t, current(t), retryTimeoutArgs...).Streaming(t)
	const insert = `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), 'order', 'key', 'created', $1)`
	d.Exec(t, insert, "1")
	letter := kafkatest.Read(t, []string{d.bootstrap}, kafkatest.Count(1), deadLetterTopic)[0]
	if reason := kafkatest.Header(letter, "__connect.errors.exception.message"); string(letter.Value) != "1" || !strings.Contains(reason, "errors.retry.timeout") {
		t.Errorf("dead letter %q with reason %q", letter.Value, reason)
	}
	rejecting.Store(false)
	d.Exec(t, insert, "2")
	if event := kafkatest.Read(t, []string{d.bootstrap}, kafkatest.Count(1), eventTopic)[0]; string(event.Value) != "2" {
		t.Errorf("the next event is %q", event.Value)
	}
	d.stop(t, relay)
}

func TestRetryTimeoutCoversTopicLookups(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.setUpStreaming(t, current(t))
	relay := d.relay(t, current(t), append([]string{"-route.topic.replacement=missing"}, retryTimeoutArgs...)...).Streaming(t)
	d.Exec(t, `INSERT INTO outbox VALUES (gen_random_uuid(), 'order', 'k', 'Placed', '{}')`)
	kafkatest.Read(t, []string{d.bootstrap}, kafkatest.Count(1), deadLetterTopic)
	d.stop(t, relay)
}

// A batch that failed may have been appended, so its dead letter could be a duplicate.
func TestRetryTimeoutExitsUnderExactlyOnce(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.setUpStreaming(t, current(t))
	var rejecting atomic.Bool
	rejecting.Store(true)
	d.rejectEvents(&rejecting)
	relay := d.relay(t, current(t), append([]string{"-transactional.id=relay"}, retryTimeoutArgs...)...).Streaming(t)
	d.Exec(t, `INSERT INTO outbox VALUES (gen_random_uuid(), 'order', 'k', 'Placed', '{}')`)
	relay.MustEnd(t, exitRestart, "errors.retry.timeout expired", "replicas")
}

// rejectEvents fails produce requests for the event topic with a retriable error.
func (d *deployment) rejectEvents(enabled *atomic.Bool) {
	d.cluster.ControlKey(int16(kmsg.Produce), func(request kmsg.Request) (kmsg.Response, error, bool) {
		d.cluster.KeepControl()
		topics := request.(*kmsg.ProduceRequest).Topics
		i := slices.IndexFunc(topics, func(topic kmsg.ProduceRequestTopic) bool { return topic.Topic == eventTopic })
		if !enabled.Load() || i < 0 {
			return nil, nil, false
		}
		topic := topics[i]
		response := request.ResponseKind().(*kmsg.ProduceResponse)
		response.Topics = []kmsg.ProduceResponseTopic{{
			Topic:      topic.Topic,
			Partitions: []kmsg.ProduceResponseTopicPartition{{Partition: topic.Partitions[0].Partition, ErrorCode: kerr.NotEnoughReplicas.Code}},
		}}
		return response, nil, true
	})
}
