// Package loglimit keeps a recurring condition from flooding the log.
package loglimit

import "time"

// Interval is the minimum time between two lines about one condition: short enough
// to show that it persists, long enough that a day's outage does not fill a disk.
const Interval = 30 * time.Second

// Limiter allows the first log line at once, and then one per Interval. The zero
// value is ready to use. It is not safe for concurrent use.
type Limiter struct {
	next time.Time
}

// Allow reports whether a line may be logged at now. If so, a new interval starts.
func (l *Limiter) Allow(now time.Time) bool {
	if now.Before(l.next) {
		return false
	}
	l.next = now.Add(Interval)
	return true
}

// Reset allows the next line at once. Call it when the condition ends or changes.
func (l *Limiter) Reset() { l.next = time.Time{} }
