package kafka

import (
	"errors"
	"fmt"
	"time"

	"github.com/IBM/sarama"
)

// WornError means that a transient error lasted for Config.RetryTimeout. No record
// was rejected, so a restart can continue.
type WornError struct{ Err error }

func (e *WornError) Error() string { return e.Err.Error() }

// Unwrap returns the last failure.
func (e *WornError) Unwrap() error { return e.Err }

// retryClock times each failing partition, topic and cluster request, identified by its trouble mark.
type retryClock struct {
	timeout time.Duration
	since   map[*bool]time.Time
}

// check records a failure, and returns a WornError if the failures have lasted for the timeout.
func (c *retryClock) check(mark *bool, now time.Time, err error) error {
	if c.timeout <= 0 {
		return nil
	}
	since, failing := c.since[mark]
	if !failing {
		c.since[mark] = now
	}
	if !failing || now.Sub(since) < c.timeout {
		return nil
	}
	return &WornError{fmt.Errorf("errors.retry.timeout expired after %s: %w", c.timeout, err)}
}

func (c *retryClock) reset(mark *bool) { delete(c.since, mark) }

// retriesExhausted returns why the failing records become dead letters, or nil to retry them. Only
// a broker's response qualifies, because without one a dead letter would fail too. Under
// exactly-once delivery none does: a failed attempt may have been appended.
func (s *session) retriesExhausted(mark *bool, topic string, now time.Time, err error) error {
	if s.txn != nil || !s.tolerates(topic) || !errors.As(err, new(sarama.KError)) {
		return nil
	}
	expired := s.trouble.clock.check(mark, now, err)
	if expired != nil {
		s.trouble.clock.reset(mark)
	}
	return expired
}
