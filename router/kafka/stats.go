package kafka

import (
	"sync/atomic"
	"time"
)

// Stats are totals over a Producer's lifetime.
type Stats struct {
	Throttled time.Duration // throttle time in produce responses, summed over brokers
}

type counters struct {
	throttled atomic.Int64 // nanoseconds
}

// Stats may be called from any goroutine.
func (p *Producer) Stats() Stats {
	return Stats{
		Throttled: time.Duration(p.counters.throttled.Load()),
	}
}
