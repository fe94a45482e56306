package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// coordinatorMaxIdle is when an unused connection is replaced. Finding it closed would end the session.
const coordinatorMaxIdle = 30 * time.Second

// coordinator is the connection to the transaction coordinator. It has one request in flight at most.
type coordinator struct {
	cfg  *Config
	addr string

	// Owned by whoever calls send.
	conn     *conn
	lastUsed time.Time

	// Owned by the session.
	busy      bool
	responses chan func(now time.Time)
}

// roundTrip sends one request and returns the response's error code.
type roundTrip func(*sarama.Broker) (sarama.KError, error)

// send retries only after CONCURRENT_TRANSACTIONS, which proves that the request had no effect.
// A request without a response may still arrive, and a second EndTxn would then end a later
// transaction (KAFKA-17754). Only Produce v12 prevents that, which sarama does not support.
func (c *coordinator) send(ctx context.Context, request roundTrip) (sarama.KError, error) {
	if err := c.connect(ctx); err != nil {
		return 0, err
	}
	for started := time.Now(); ; {
		code, err := request(c.conn.broker)
		c.lastUsed = time.Now()
		waited := c.lastUsed.Sub(started)
		if err != nil {
			return 0, fmt.Errorf("no response from the transaction coordinator %s: %w", c.addr, err)
		}
		if code != sarama.ErrConcurrentTransactions || waited > c.cfg.RequestTimeout {
			return code, nil
		}
		// The previous transaction's markers usually take a millisecond, so retry.backoff.ms
		// would dominate the latency.
		if err := backoff.Sleep(ctx, min(max(waited/4, time.Millisecond), c.cfg.RetryBackoffMax)); err != nil {
			return 0, err
		}
	}
}

func (c *coordinator) connect(ctx context.Context) error {
	if c.conn != nil && time.Since(c.lastUsed) < min(coordinatorMaxIdle, c.cfg.MaxIdle) {
		return nil
	}
	c.close()
	c.conn = newAbortiveConn(ctx, c.addr)
	return c.conn.open(c.cfg, c.cfg.controlTimeout())
}

func (c *coordinator) close() {
	if c.conn != nil {
		c.conn.close()
		c.conn = nil
	}
}

// response returns the handler of a finished request, or nil.
func (c *coordinator) response() func(now time.Time) {
	select {
	case handle := <-c.responses:
		c.busy = false
		return handle
	default:
		return nil
	}
}

// request sends in the background. step then calls done, or ends the session if there was no response.
func (t *transactor) request(ctx context.Context, name string, request roundTrip, done func(sarama.KError, time.Time)) {
	s, c := t.session, &t.coordinator
	c.busy = true
	s.working.Go(func() {
		code, err := c.send(ctx, request)
		c.responses <- func(now time.Time) {
			if err != nil {
				s.obs.Failure(reasonOf(err))
				t.noteUnreachable(err)
				t.abandon(fmt.Errorf("%s: %w", name, err))
				return
			}
			if code != sarama.ErrNoError {
				s.obs.Failure(codeName(code))
			}
			done(code, now)
		}
		s.mail.signal()
	})
}

// noteUnreachable keeps the Status disconnected, also in the next session, until the coordinator responds.
func (t *transactor) noteUnreachable(err error) {
	if reason := reasonOf(err); reason == reasonNetwork || reason == reasonTimeout {
		t.session.state.Connected, t.session.state.LastError = false, err.Error()
	}
}
