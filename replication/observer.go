package replication

import "time"

// Observer follows the state of a Stream. Its methods may repeat their last arguments.
// Only Leased and Recorded are also called from another goroutine than the Stream's.
type Observer interface {
	// Leased reports until when the server will not end the session for a timeout. After that
	// time, another relay may hold the slot. A later call can extend the lease, even an expired one.
	Leased(until time.Time)
	// Heard reports when the server sent the last message that has been read, by this process's clock.
	Heard(sentAt time.Time)
	// LastAck returns when a broker last acknowledged a record, even one of an open Kafka transaction.
	LastAck() time.Time
	// AwaitingProbe reports that the lease has expired or is suspended while the reader is paused, and why no
	// query has restored it. A nil reason ends the report.
	AwaitingProbe(reason error)
	// Holding reports that events have been waiting for their transaction to become visible or for
	// a query, and when the first was committed. A nil reason ends the report.
	Holding(committed time.Time, reason error)
	// Unchecked reports that events are passed on although their transaction may not be visible.
	// A nil reason ends the report.
	Unchecked(reason error)
	// Recorded reports a confirmed position that PostgreSQL is known to have stored, so that
	// the next start resumes after it.
	Recorded(position uint64)

	Lingerer
}

// Lingerer lets a Stream spend a part of linger.ms on gathering transactions before it reads them.
type Lingerer interface {
	// Linger returns linger.ms.
	Linger() time.Duration
	// LingerFrom reports when that time began for the transactions that follow.
	LingerFrom(start time.Time)
}

// NoObserver ignores everything. It stands in until Run is called.
type NoObserver struct{}

// Leased implements Observer.
func (NoObserver) Leased(time.Time) {}

// Heard implements Observer.
func (NoObserver) Heard(time.Time) {}

// LastAck implements Observer.
func (NoObserver) LastAck() time.Time { return time.Time{} }

// AwaitingProbe implements Observer.
func (NoObserver) AwaitingProbe(error) {}

// Holding implements Observer.
func (NoObserver) Holding(time.Time, error) {}

// Unchecked implements Observer.
func (NoObserver) Unchecked(error) {}

// Recorded implements Observer.
func (NoObserver) Recorded(uint64) {}

// Linger implements Observer.
func (NoObserver) Linger() time.Duration { return 0 }

// LingerFrom implements Observer.
func (NoObserver) LingerFrom(time.Time) {}
