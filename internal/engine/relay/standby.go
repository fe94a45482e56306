package relay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/background"
	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
)

const (
	// pingInterval and pingOverdue together keep the promise that a probe fails within ten seconds.
	pingInterval = 4 * time.Second
	// pingOverdue is the time that a leader gives a broker, too. The check goes on, so a slow broker can still pass it.
	pingOverdue       = 5 * time.Second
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

var errPingOverdue = fmt.Errorf("connect to Kafka: no broker has responded for %s", pingOverdue)

// check returns the result of ping, and reports a problem as soon as that is overdue. A frozen broker still
// accepts connections, so only the request's much longer timeout would end the wait.
func (w *standbyWatch) check(ctx context.Context, ping func(context.Context) error, failures *logging.Repeated) error {
	defer background.Start(ctx, func(ctx context.Context) {
		if backoff.Sleep(ctx, pingOverdue) == nil {
			w.set(errPingOverdue)
			failures.Failed(errPingOverdue)
		}
	})()
	return ping(ctx)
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
		err := r.standby.check(ctx, r.cfg.Producer.Ping, failures)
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
