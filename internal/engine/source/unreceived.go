package source

import (
	"slices"
	"time"
)

// An event's age is known only once it has been received. While PostgreSQL replays a large transaction, even one
// of other tables, it sends nothing but keepalives, and later events wait unseen. So the watcher remembers where the
// WAL ended at each sample, until the stream has got that far.

const (
	// keepaliveDelay is how long an idle walsender may take to send its next message. The stream requests one each second.
	keepaliveDelay = 2 * time.Second
	// maxWALMarks bounds the samples that are remembered during a long stall.
	maxWALMarks = 1000
)

// reception is how far a stream has read.
type reception struct {
	position uint64
	sentAt   time.Time // when the server sent the last message
}

// walMark is where the server's WAL ended at some time.
type walMark struct {
	position uint64
	at       time.Time
	// sentBy is a later time at which the walsender was waiting for more WAL, or zero. A stream may never reach the
	// position: the WAL can end in the middle of a record, and a managed service may count positions differently.
	// But whatever the walsender sends after that time follows everything that it had to send before.
	sentBy time.Time
	// countsFrom is when an unreached mark starts to be evidence, or zero. One sample can find any walsender at work, so it
	// takes a second one, and the time for a keepalive if that finds the walsender waiting.
	countsFrom time.Time
}

func (m walMark) reachedBy(r reception) bool {
	return r.position >= m.position || (!m.sentBy.IsZero() && r.sentAt.After(m.sentBy))
}

// walMarks are the marks that the stream had not reached at the last sample, oldest first. They are immutable,
// and outlast a session, because each new connection starts the replay again.
type walMarks []walMark

// with returns the marks after a sample that found the WAL ending at end.
func (marks walMarks) with(now time.Time, end uint64, senderIdle bool, r reception) walMarks {
	marks = slices.DeleteFunc(slices.Clone(marks), func(m walMark) bool {
		return m.reachedBy(r) || m.position > end // the server was restored to an earlier state
	})
	if len(marks) >= maxWALMarks {
		marks = marks.thinned()
	}
	latest, countsFrom := walMark{position: end, at: now}, now
	if senderIdle {
		countsFrom = now.Add(keepaliveDelay)
		latest.at, latest.countsFrom = countsFrom, countsFrom
	}
	if last := len(marks) - 1; last >= 0 && marks[last].countsFrom.IsZero() {
		marks[last].countsFrom = countsFrom
	}
	if !latest.reachedBy(r) {
		marks = append(marks, latest)
	}
	for i := range marks {
		if senderIdle && marks[i].sentBy.IsZero() {
			marks[i].sentBy = now
		}
	}
	return marks
}

// thinned keeps every second mark, which makes some WAL look younger, and none older.
func (marks walMarks) thinned() (kept walMarks) {
	for i := 0; i < len(marks); i += 2 {
		kept = append(kept, marks[i])
	}
	return kept
}

// unreceivedSince returns the earliest time at which the server is known to have had WAL that the stream
// still lacks. It is zero if there is none.
func (marks walMarks) unreceivedSince(now time.Time, r reception) time.Time {
	for _, m := range marks {
		if !m.reachedBy(r) && !m.countsFrom.IsZero() && !now.Before(m.countsFrom) {
			return m.at
		}
	}
	return time.Time{}
}
