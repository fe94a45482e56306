package heartbeat

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// DefaultTopicPrefix is the default of topic.heartbeat.prefix.
const DefaultTopicPrefix = "__debezium-heartbeat"

// Topic returns the heartbeat topic: the explicit name if there is one, and else Debezium's default.
func Topic(name, prefix, serverName string) string { return cmp.Or(name, prefix+"."+serverName) }

// restartDelay is the wait after an error that the producer does not retry itself, such as a missing ACL.
const restartDelay = 5 * time.Second

func (s *Service) sendRecords(ctx context.Context) {
	log := s.Log.With().Str("component", "heartbeat").Logger()
	failures := logging.NewRepeated(log, "cannot send heartbeats; events are not affected", "sending heartbeats recovered")
	producer, err := kafka.New(producerConfig(s.Kafka), log, noObserver{})
	if err != nil {
		failures.Failed(err)
		return
	}
	defer producer.Close() //nolint:errcheck // fails only while Run is active
	for {
		if err := s.runProducer(ctx, producer, failures); ctx.Err() == nil {
			failures.Failed(err)
		}
		if backoff.Sleep(ctx, restartDelay) != nil {
			return
		}
	}
}

// producerConfig removes the settings that only make sense for events.
func producerConfig(config kafka.Config) kafka.Config {
	config.DeadLetters = kafka.DeadLetters{}
	config.RetryTimeout = 0
	config.SingleKey = true
	config.AbandonTimeout = 100 * time.Millisecond
	return config
}

func (s *Service) runProducer(ctx context.Context, producer *kafka.Producer, failures *logging.Repeated) error {
	var timer sync.WaitGroup
	defer timer.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	records := &recordSource{service: s, failures: failures, ready: make(chan struct{}, 1)}
	timer.Go(func() {
		s.everyInterval(ctx, func() {
			records.due.Store(true)
			records.wake()
		})
	})
	if s.Registry == nil {
		return producer.Run(ctx, records)
	}
	withSchemaIDs, stop := s.Registry.Source(ctx, records, records.wake)
	defer stop()
	return producer.Run(ctx, withSchemaIDs)
}

// recordSource is a kafka.Source with at most one unacknowledged heartbeat, so an outage leaves no backlog.
type recordSource struct {
	service  *Service
	failures *logging.Repeated
	ready    chan struct{}
	due      atomic.Bool
	inFlight bool
}

func (r *recordSource) wake() {
	select {
	case r.ready <- struct{}{}:
	default:
	}
}

func (r *recordSource) Take(dst []*kafka.Message) []*kafka.Message {
	if len(dst) == cap(dst) || !r.due.Swap(false) || r.inFlight {
		return dst
	}
	message := new(kafka.Message)
	err := r.service.Record.Record(time.Now().UnixMilli(), &message.Record)
	if err == nil {
		err = r.service.Transforms.Apply(&message.Record)
	}
	if err != nil {
		r.failures.Failed(err)
		return dst
	}
	r.inFlight = true
	return append(dst, message)
}

func (r *recordSource) Acked(done []*kafka.Message) {
	for _, message := range done {
		r.inFlight = false
		r.service.Acked(message.Topic)
		r.service.Metrics.sent.Inc()
		r.failures.Recovered()
	}
}

func (r *recordSource) Ready() <-chan struct{} { return r.ready }
func (r *recordSource) MaySend() bool          { return true }
func (r *recordSource) Closed() bool           { return false }

// noObserver keeps heartbeats out of the metrics of batches, failures and bytes.
type noObserver struct{}

func (noObserver) Acked(string, int, int) {}
func (noObserver) Sent(string)            {}
func (noObserver) Failure(string)         {}
func (noObserver) Failed(string)          {}
func (noObserver) Rebuilt(string)         {}
func (noObserver) DeadLetter(string)      {}
