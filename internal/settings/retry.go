package settings

import (
	"math"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// declareRetryLimits adds Kafka Connect's errors.retry options, which apply to sending here.
func (s *Settings) declareRetryLimits(g *options.Group) {
	var timeoutMs int
	var maxDelay time.Duration
	g.Int(&timeoutMs, "errors.retry.timeout", -1,
		"`milliseconds` to retry a transient Kafka error; then the events become dead letters if errors.tolerance is all "+
			"and a broker responded, otherwise the relay exits with code 1. -1 and 0 retry forever",
		options.AtLeast(-1))
	g.Duration(&maxDelay, "errors.retry.delay.max.ms", 0, "if set, an upper limit for retry.backoff.ms and retry.backoff.max.ms",
		options.AtLeast(time.Duration(0)))
	g.Rule(func() error {
		const longestMs = int64(math.MaxInt64 / time.Millisecond)
		s.Kafka.RetryTimeout = time.Duration(min(int64(max(timeoutMs, 0)), longestMs)) * time.Millisecond
		if maxDelay > 0 {
			s.Kafka.RetryBackoff = min(s.Kafka.RetryBackoff, maxDelay)
			s.Kafka.RetryBackoffMax = min(s.Kafka.RetryBackoffMax, maxDelay)
		}
		return nil
	})
}
