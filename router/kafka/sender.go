package kafka

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// sender is the write side of a connection for produce requests. sarama connects, encodes and
// writes on the caller's goroutine, so each request gets a goroutine that waits for its predecessor.
type sender struct {
	// Owned by the session.
	lastUsed  time.Time
	lastWrite chan struct{} // closed when the newest request has been written or given up

	// Owned by the goroutine whose turn it is.
	opened   bool
	writeErr error // once a request is not written, no later one is
	encoder  encoder

	throttledUntil atomic.Pointer[time.Time]
}

var errHalted = errors.New("stopped before the request was written")

// startWrite queues a request on its connection. Exactly one answer is posted for it.
func (s *session) startWrite(c *conn, r *request) {
	previous, done := c.lastWrite, make(chan struct{})
	c.lastWrite = done
	s.working.Go(func() {
		defer close(done)
		if previous != nil {
			<-previous
		}
		if c.writeErr == nil {
			c.writeErr = c.produce(&s.cfg, r, s.mail)
		}
		if c.writeErr != nil {
			s.mail.post(answer{request: r, err: c.writeErr})
		}
	})
}

// produce hands one request to sarama, which posts the response later. After an error it posts none.
func (c *conn) produce(cfg *Config, r *request, mail *mailbox) error {
	if !c.opened {
		if err := c.open(cfg, cfg.RequestTimeout); err != nil {
			return err
		}
		c.opened = true
	}
	// sarama would also wait out the throttle time, but cannot be interrupted.
	if until := c.throttledUntil.Swap(nil); until != nil {
		if err := backoff.Sleep(c.life, time.Until(*until)); err != nil {
			return err
		}
	}
	if r.decided.Swap(true) {
		return errHalted
	}
	defer c.encoder.release()
	c.zstd.acquire()
	defer c.zstd.release()
	err := c.broker.AsyncProduce(c.encoder.build(cfg, r), func(resp *sarama.ProduceResponse, err error) {
		if err == nil && resp.ThrottleTime > 0 {
			c.throttledUntil.Store(new(time.Now().Add(resp.ThrottleTime)))
		}
		mail.post(answer{request: r, resp: resp, err: err})
	})
	if err != nil {
		return fmt.Errorf("send to broker %s: %w", c.addr, err)
	}
	return nil
}

// halt cancels the requests that are not yet being written. The others stay in flight.
func (n *node) halt() {
	for i, r := range n.requests {
		if !r.decided.Swap(true) && i == 0 && n.conn != nil {
			n.conn.cut() // it may still be connecting, and no response is expected
		}
	}
}
