package kafka

import (
	"sync/atomic"
	"time"
)

// Stats are totals over a Producer's lifetime.
type Stats struct {
	Throttled time.Duration // throttle time in produce responses, summed over brokers

	Commits      uint64 // Kafka transactions
	Aborts       uint64 // transactions that were opened, and whose commit was not acknowledged
	Fenced       uint64 // runs that ended because another producer took over the transactional id
	Deduplicated uint64 // messages that were not sent because a receipt lists them
}

type counters struct {
	throttled    atomic.Int64 // nanoseconds
	commits      atomic.Uint64
	aborts       atomic.Uint64
	fenced       atomic.Uint64
	deduplicated atomic.Uint64
}

// Stats may be called from any goroutine.
func (p *Producer) Stats() Stats {
	return Stats{
		Throttled:    time.Duration(p.counters.throttled.Load()),
		Commits:      p.counters.commits.Load(),
		Aborts:       p.counters.aborts.Load(),
		Fenced:       p.counters.fenced.Load(),
		Deduplicated: p.counters.deduplicated.Load(),
	}
}
