package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
	"github.com/outbox-relay/outbox-relay/router"
)

// deadLetterLog accounts for every dead letter without flooding the log. The first one of each reason is logged at
// once. Later ones are counted, and logged as one line when the interval or the session ends, so the counts of all
// lines add up to the number of dead letters.
type deadLetterLog struct {
	cfg     *DeadLetters
	log     zerolog.Logger
	reasons []*deadLetterTally // few, because they are error codes
}

// deadLetterTally holds the dead letters of one reason that are not logged yet.
type deadLetterTally struct {
	reason     string
	count      int
	latest     zerolog.Logger // has the fields of the latest one, whose Message is reused after its acknowledgement
	quietUntil time.Time
}

func (l *deadLetterLog) add(m *Message, partition int32, now time.Time) {
	r := m.dead
	i := slices.IndexFunc(l.reasons, func(t *deadLetterTally) bool { return t.reason == r.Reason })
	if i < 0 {
		i, l.reasons = len(l.reasons), append(l.reasons, &deadLetterTally{reason: r.Reason})
	}
	fields := l.log.With().Str("reason", r.Reason).Str("error", r.Detail).Str("topic", shown(r.Topic)).
		Str("id", headerID(m)).Str("lsn", fmt.Sprintf("%X/%X", m.LSN>>32, uint32(m.LSN))).
		Str("dead_letter_topic", l.cfg.Topic).Int32("dead_letter_partition", partition).Str("remedy", deadLetterRemedy(r))
	if l.cfg.LogRecord {
		fields = fields.Bytes("key", shown(m.Key)).Int("value_bytes", len(m.Value)).Strs("headers", shownHeaders(m.Headers))
	}
	tally := l.reasons[i]
	tally.count++
	tally.latest = fields.Logger()
	if l.cfg.LogEach || !now.Before(tally.quietUntil) {
		tally.write(now)
	}
}

// deadLetterRemedy is the remedy with which the relay would have stopped, and the step that a dead letter needs after it.
func deadLetterRemedy(r *RecordError) string {
	return cmp.Or(r.Hint, "correct the event, or the option or schema that the error names") +
		"\nthen resend the event, see docs/incidents.md#resending-dead-letters"
}

// writeDue logs the counts whose interval has ended.
func (l *deadLetterLog) writeDue(now time.Time) {
	for _, tally := range l.reasons {
		if !now.Before(tally.quietUntil) {
			tally.write(now)
		}
	}
}

// writeAll logs all counts, because nothing calls writeDue after a session.
func (l *deadLetterLog) writeAll(now time.Time) {
	for _, tally := range l.reasons {
		tally.write(now)
	}
}

// eachDue yields the times at which writeDue has something to log.
func (l *deadLetterLog) eachDue(yield func(time.Time)) {
	for _, tally := range l.reasons {
		if tally.count > 0 {
			yield(tally.quietUntil)
		}
	}
}

func (t *deadLetterTally) write(now time.Time) {
	if t.count == 0 {
		return
	}
	t.latest.Warn().Int("count", t.count).Msg("undeliverable event written to the dead-letter topic")
	t.count, t.quietUntil = 0, now.Add(loglimit.Interval)
}

// longestShown bounds what a text shows of a key, a header or a name that may be no
// topic's, in bytes.
const longestShown = 256

func shown[T string | []byte](text T) T { return text[:min(len(text), longestShown)] }

func shownHeaders(headers []router.Header) []string {
	out := make([]string, len(headers))
	for i, h := range headers {
		out[i] = h.Key + "=" + string(shown(h.Value))
	}
	return out
}
