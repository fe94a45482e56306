package statuspage

import (
	"context"
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
)

const (
	// every is how often a sample is taken, and the page asks.
	every = time.Second
	// kept is how many samples are remembered: 15 minutes.
	kept = 900
	// unknown stands for a value that could not be measured.
	unknown = -1
	// startupTime is how long a new process may take to connect before the history shows it as not ready.
	startupTime = 5 * time.Second
)

// sample is a line of numbers: its time in milliseconds since 1970, the lag in microseconds, events acknowledged since the
// sample before, bytes of WAL that the server keeps, 1 if the relay was ready, the backlog in a polled table, and 1 if the
// relay was a standby.
type sample [7]int64

// samples remembers how the relay was.
type samples struct {
	mu     sync.Mutex
	ring   [kept]sample
	count  int
	events uint64 // acknowledged up to the last sample
}

// Run takes a sample each second until ctx is done.
func (p *Page) Run(ctx context.Context) {
	defer close(p.stopped)
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for now, starting := time.Now(), true; ; {
		status := p.cfg.Status()
		starting = starting && isConnecting(&status) && now.Sub(p.began) < startupTime
		if !starting {
			p.samples.take(now, status, p.cfg.TakeMaxDelay())
		}
		select {
		case <-ctx.Done():
			// The last figures of /status/events must include the last events.
			p.samples.take(time.Now(), p.cfg.Status(), p.cfg.TakeMaxDelay())
			return
		case now = <-ticker.C:
		}
	}
}

// isConnecting reports that a relay is not ready, although nothing has failed.
func isConnecting(v *health.Status) bool {
	return !v.Ready && v.State != health.PhaseWaitingForSlot && v.LastError == "" && v.Kafka.LastError == ""
}

func (s *samples) take(now time.Time, v health.Status, maxDelay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	events := v.Acked()
	x := sample{now.UnixMilli(), unknown, int64(events - s.events), unknown, 0, unknown}
	if late := lag(v.At, v.Unacked.Oldest, maxDelay); late > 0 || isUpToDate(&v) {
		x[1] = late.Microseconds()
	}
	if v.Lag != nil && !v.Silent() {
		x[3] = v.Lag.RetainedBytes
	}
	if v.Ready {
		x[4] = 1
	}
	if v.State == health.PhaseWaitingForSlot {
		x[6] = 1
	}
	if v.Polling != nil && v.Polling.Error == "" && !v.Silent() {
		x[5] = v.Polling.Ready
	}
	s.add(x)
	s.events = events
}

// isUpToDate reports that a relay without an event to measure has no lag. Otherwise, any number may be waiting in the database.
func isUpToDate(v *health.Status) bool {
	return v.Ready && v.Progress == nil && !v.UnreadBacklog && v.UnreceivedSince.IsZero() && (v.Activity == nil || v.Activity.CaughtUp)
}

// lag is the longest latency since the last sample, or the age of the oldest unacknowledged event if that is greater.
func lag(now, oldest time.Time, maxDelay time.Duration) time.Duration {
	if oldest.IsZero() {
		return maxDelay
	}
	return max(maxDelay, now.Sub(oldest))
}

func (s *samples) add(x sample) {
	s.ring[s.count%kept] = x
	s.count++
}

// latest returns up to n of the newest samples, oldest first.
func (s *samples) latest(n int) (out []sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := max(0, s.count-min(n, kept)); i < s.count; i++ {
		out = append(out, s.ring[i%kept])
	}
	return out
}

// after returns the samples from behind a time, oldest first.
func (s *samples) after(since int64) []sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []sample
	for i := max(0, s.count-kept); i < s.count; i++ {
		if x := s.ring[i%kept]; x[0] > since {
			out = append(out, x)
		}
	}
	return out
}
