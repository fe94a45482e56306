package kafka

import "time"

// Kafka measures retention from a record's timestamp. If records kept the time at which they were read, a broker
// could delete them on arrival after a long outage. So a batch that has waited for maxClockAge gets the current time.
//
// That time is rounded down to a whole second, and no other time from the relay's clock is a whole second. A resend
// of dead letters orders events by their timestamps, and so must know which ones no longer show that order.
const (
	maxClockAge  = 10 * time.Second // above deadLetterAfter, so that a dead letter normally keeps its time
	restampRound = time.Second
)

// IsRestamped reports that a timestamp from the relay's clock may be later than the time at which the event was read.
func IsRestamped(unixMilli int64) bool { return unixMilli%restampRound.Milliseconds() == 0 }

// restamp returns the earliest clock time for a batch that is sent now. The partition keeps it, so that the
// timestamps of its next batches do not go back.
func (p *partition) restamp(batch *queue, now time.Time) int64 {
	if now.UnixMilli()-batch.head.Timestamp > maxClockAge.Milliseconds() {
		p.earliestStamp = now.Truncate(restampRound).UnixMilli()
	}
	return p.earliestStamp
}

// timestampOf returns the timestamp with which a message of the batch is sent.
func (sent *part) timestampOf(m *Message) int64 {
	switch {
	case !m.ClockTimestamp:
		return m.Timestamp
	case m.Timestamp < sent.earliestStamp:
		return sent.earliestStamp
	case IsRestamped(m.Timestamp):
		return m.Timestamp + 1
	}
	return m.Timestamp
}
