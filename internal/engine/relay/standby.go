package relay

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
)

const (
	pingInterval      = 10 * time.Second
	pingRetryInterval = time.Second
)

// standbyWatch records whether a standby can connect to Kafka. A standby has no session, so a
// wrong address or password would otherwise show only after a rollout has stopped the leader.
type standbyWatch struct {
	entered chan struct{}

	mu    sync.Mutex
	kafka error
}

func newStandbyWatch() *standbyWatch {
	return &standbyWatch{entered: make(chan struct{}, 1), kafka: health.ErrKafkaUnchecked}
}

// wake reports that the relay is a standby.
func (w *standbyWatch) wake() {
	select {
	case w.entered <- struct{}{}:
	default:
	}
}

func (w *standbyWatch) set(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kafka = err
}

func (w *standbyWatch) kafkaProblem() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.kafka
}

// watchKafkaWhileStandby starts the checks. The returned function stops them and waits.
func (r *Relay) watchKafkaWhileStandby(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-r.standby.entered:
				r.pingWhileStandby(ctx)
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

func (r *Relay) pingWhileStandby(ctx context.Context) {
	defer r.standby.set(health.ErrKafkaUnchecked)
	failures := logging.NewRepeated(r.cfg.Log, "standby cannot connect to Kafka, so it could not take over", "standby can connect to Kafka again")
	for r.Status().State == health.PhaseWaitingForSlot {
		err := r.cfg.Producer.Ping(ctx)
		if ctx.Err() != nil {
			return
		}
		r.standby.set(err)
		interval := pingInterval
		if err != nil {
			failures.Failed(err)
			interval = pingRetryInterval
		} else {
			failures.Recovered()
		}
		if backoff.Sleep(ctx, interval) != nil {
			return
		}
	}
}

// Available returns nil if the relay is ready, only waits for PostgreSQL to decode its WAL, or is a standby
// that can take over. Otherwise it returns the text for /availablez.
func (r *Relay) Available() error {
	if status := r.Status(); !status.Available {
		return errors.New(status.NotAvailable)
	}
	return nil
}
