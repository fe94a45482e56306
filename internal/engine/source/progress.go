package source

import (
	"time"

	"github.com/rs/zerolog"
)

// Progress describes an Activity, or the draining of a WAL backlog.
type Progress struct {
	Since           time.Time `json:"since"`
	Events          uint64    `json:"events"` // acknowledged; of a snapshot before a stream, read
	EventsPerSecond float64   `json:"events_per_second"`
	Done            float64   `json:"done,omitempty"`         // from 0 to 1; absent if unknown
	SecondsLeft     float64   `json:"seconds_left,omitempty"` // at the average rate so far

	ExpectedRows int64 `json:"rows_expected,omitempty"` // estimated size of a snapshot

	BytesLeft      int64   `json:"bytes_left,omitempty"`       // unread WAL of a backlog
	BytesPerSecond float64 `json:"bytes_per_second,omitempty"` // the average rate at which it shrinks
}

// minDone is the fraction from which the remaining time can be estimated.
const minDone = 0.001

// fraction returns the completed part of an estimate, or 0 once the estimate has proven too low.
func fraction(events, expected uint64) float64 {
	if events >= expected {
		return 0
	}
	return float64(events) / float64(expected)
}

// elapsedSeconds is never 0, so that rates can be divided by it.
func (p *Progress) elapsedSeconds(now time.Time) float64 {
	return max(now.Sub(p.Since), time.Millisecond).Seconds()
}

// at returns a copy with the rate and the remaining time as of now. Both change during a stall, when nothing updates p.
func (p *Progress) at(now time.Time) *Progress {
	if p == nil {
		return nil
	}
	current, seconds := *p, p.elapsedSeconds(now)
	current.EventsPerSecond, current.SecondsLeft = float64(p.Events)/seconds, 0
	if p.Done > 0 {
		current.SecondsLeft = seconds * (1 - p.Done) / p.Done
	}
	return &current
}

// progressMeter publishes and logs a Progress.
type progressMeter struct {
	Progress
	log      zerolog.Logger
	board    *board
	loggedAt time.Time
}

func (p *progressMeter) start(initial Progress) {
	p.Progress, p.loggedAt = initial, initial.Since
	p.publish(&initial)
}

func (p *progressMeter) publish(progress *Progress) {
	p.board.update(func(v *view) { v.progress = progress })
}

func (p *progressMeter) clear() { p.publish(nil) }

// update records the events so far and the completed fraction, or 0 if that is unknown.
func (p *progressMeter) update(now time.Time, events uint64, done float64) {
	p.Events, p.Done = events, 0
	if done >= minDone {
		p.Done = min(done, 1)
	}
	current := p.at(now)
	p.Progress = *current
	p.publish(current)
}

// logIfDue logs at intervals that grow with the elapsed time.
func (p *progressMeter) logIfDue(now time.Time, message string) {
	if interval := min(max(now.Sub(p.Since)/10, 10*time.Second), 5*time.Minute); now.Sub(p.loggedAt) >= interval {
		p.logNow(now, message)
	}
}

func (p *progressMeter) logNow(now time.Time, message string) {
	p.loggedAt = now
	e := p.log.Info().Uint64("events", p.Events).Int("events_per_second", int(p.EventsPerSecond)).Stringer("took", now.Sub(p.Since).Round(time.Millisecond))
	if p.SecondsLeft >= 1 {
		e = e.Stringer("time_left", time.Duration(p.SecondsLeft)*time.Second)
	}
	e.Msg(message)
}

const (
	backlogStartBytes = 32 << 20 // two WAL segments: more than is ever in flight
	backlogEndBytes   = 2 << 20
	minLoggedBacklog  = 10 * time.Second
)

// backlogMeter tracks the draining of unread WAL.
type backlogMeter struct {
	progressMeter
	initialEvents uint64
	peakBytes     int64 // 0 while there is no backlog
	nearEnd       bool  // the last sample found little unread WAL
}

// sample records the unread WAL and the number of events acknowledged so far. waiting reports that WAL of an
// earlier sample is still unread. Only a few bytes are unread while the server replays a large transaction, so
// it takes the next sample to tell that from the end of the backlog.
func (b *backlogMeter) sample(now time.Time, unread int64, events uint64, waiting bool) {
	if b.peakBytes == 0 {
		if unread < backlogStartBytes {
			return
		}
		b.start(Progress{Since: now})
		b.initialEvents = events
	}
	events -= b.initialEvents
	advanced := events > b.Events
	b.peakBytes, b.BytesLeft = max(b.peakBytes, unread), unread
	b.BytesPerSecond = float64(b.peakBytes-unread) / b.elapsedSeconds(now)
	b.update(now, events, 1-float64(unread)/float64(b.peakBytes))
	wasNearEnd := b.nearEnd
	b.nearEnd = unread < backlogEndBytes
	switch {
	case unread == 0 || (wasNearEnd && b.nearEnd && !waiting):
		if now.Sub(b.Since) >= minLoggedBacklog {
			b.logNow(now, "caught up")
		}
		b.reset()
	case advanced: // a stall is logged by whatever causes it
		b.logIfDue(now, "catching up")
	}
}

func (b *backlogMeter) reset() {
	if b.peakBytes != 0 {
		b.clear()
		b.peakBytes = 0
	}
}
