package replication

import "time"

const (
	// A pace chooses from so many pauses, each twice as long as the one before.
	pauses     = 5
	firstPause = 3

	// shortestPause is the first of them. A Unix socket holds a few hundred messages, and the
	// walsender stands still behind them.
	shortestPause     = 2 * time.Millisecond
	shortestUnixPause = shortestPause / 16

	// A trial has some pauses, and lasts longer than the scheduler's whims.
	trialPauses = 3
	trialTime   = 40 * time.Millisecond
	// gain is how much more another pause must bring to be kept.
	gain = 1.05
	// longestRest is how many trials may pass before another pause is tried.
	longestRest = 32
)

// pace finds out for how long a reader that is behind lets the socket fill before it reads
// again. With a short pause the walsender pays the kernel for each message, with a long one
// it has to wait for the reader; which is which differs tenfold between machines,
// connections and sizes of rows. So a pace measures what arrives in a time, now and then
// tries another pause, and keeps the one that brings more.
//
// It tries all of them in turn, because there may be a valley between two good ones.
type pace struct {
	shortest time.Duration

	kept  int     // in pauses
	rate  float64 // what it brings, in bytes a second
	trial int     // what is being tried; kept, if nothing else is
	other float64 // what the last trial of another one brought; 0 after it was judged
	next  int     // what is tried next
	rest  int     // trials until then
	lost  int     // tried in vain since the last that was kept

	began  time.Time // this trial
	paused int
	bytes  int
}

func newPace(shortest time.Duration) *pace {
	return &pace{shortest: shortest, kept: firstPause, trial: firstPause, next: firstPause}
}

// pause tells how long to wait before the next read.
func (p *pace) pause(now time.Time) time.Duration {
	if p.began.IsZero() {
		p.began = now
	}
	if took := now.Sub(p.began); took >= trialTime && p.paused >= trialPauses {
		p.judge(float64(p.bytes) / took.Seconds())
		p.began, p.bytes, p.paused = now, 0, 0
	}
	p.paused++
	return p.shortest << p.trial
}

// read notes what has arrived.
func (p *pace) read(bytes int) { p.bytes += bytes }

// forget drops the trial: there was less to read than could have come.
func (p *pace) forget() { p.began, p.bytes, p.paused, p.trial, p.other = time.Time{}, 0, 0, p.kept, 0 }

// judge ends a trial, which brought rate, and begins the next. A machine's speed changes by
// itself: another pause is better only if it beats the kept one before it and after it.
func (p *pace) judge(rate float64) {
	switch {
	case p.trial != p.kept:
		p.trial, p.other = p.kept, rate
		return
	case p.other > gain*max(p.rate, rate):
		p.kept, p.rate = p.next, p.other
		p.rest, p.lost = 0, 0
	case p.other > 0:
		p.rate = rate
		p.lost++
		p.rest = min(p.lost*p.lost, longestRest)
	default:
		p.rate = rate
		p.rest--
	}
	p.trial, p.other = p.kept, 0
	if p.rest <= 0 {
		p.next = (p.next + 1) % pauses
		p.trial = p.next
	}
}

const (
	// pulseInterval is the least time between two reads of a busy live stream. Half of it is
	// added to an event's way.
	pulseInterval = 1500 * time.Microsecond
	// busyGap is the time between two commits below which a stream is busy: a read for each
	// would cost twice the processor time.
	busyGap = pulseInterval / 2
	// pulseMemory is how many transactions tell how often they come.
	pulseMemory = 32

	// keepaliveRest is the least time between two reads of a stream that brings only keepalives. The walsender
	// sends one after nearly every commit in the server, even of other databases.
	keepaliveRest = 2200 * time.Microsecond
	// restAfter is how many keepalives must follow each other closely. A server without other work sends one after each event.
	restAfter = 3
)

// pulse spares the reader of a live stream from waking up for each transaction when many come.
// It goes by their commits: one transaction may take several reads.
type pulse struct {
	rush time.Duration // by how much commits followed each other faster than busyGap, lately
	last time.Time

	keepalives    int // in the current series, which has no change and no long gap
	lastKeepalive time.Time
}

// keepalive is told when the server sent one.
func (p *pulse) keepalive(sent time.Time) {
	if sent.Sub(p.lastKeepalive) > 2*keepaliveRest { // a rest would save few reads
		p.keepalives = 0
	}
	p.keepalives, p.lastKeepalive = p.keepalives+1, sent
}

// onlyKeepalives reports that the server is busy with transactions that have no events.
func (p *pulse) onlyKeepalives() bool { return p.keepalives >= restAfter }

// note is told when the transaction at hand was committed, once or more often.
func (p *pulse) note(commit time.Time) {
	p.keepalives = 0
	if commit.Equal(p.last) {
		return
	}
	gap := min(max(commit.Sub(p.last), 0), pulseMemory*busyGap) // an idle hour is soon forgotten
	p.rush += (busyGap - gap - p.rush) / pulseMemory
	p.last = commit
}

// rest tells how long to wait before the next read. The last one was at read.
func (p *pulse) rest(now, read time.Time) time.Duration {
	switch {
	case p.onlyKeepalives():
		return keepaliveRest - now.Sub(read)
	case p.rush > 0:
		return pulseInterval - now.Sub(read)
	}
	return 0
}
