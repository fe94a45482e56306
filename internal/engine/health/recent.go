package health

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

const (
	maxRecent       = 24
	recentPerSecond = 6  // makes the cost independent of throughput
	maxIDBytes      = 64 // a UUID has 36
)

// Event identifies an acknowledged event. It never holds the payload.
type Event struct {
	ID    string        `json:"id"`
	Topic string        `json:"topic"`
	Acked time.Time     `json:"acked"`
	Delay time.Duration `json:"delay,omitempty"` // since its commit; 0 if unknown

	DeadLetter string `json:"dead_letter,omitempty"` // why it went to the dead-letter topic instead of Topic
}

// recentEvents keeps a sample of the latest events.
type recentEvents struct {
	mu     sync.Mutex
	events []Event // newest first
	second int64   // Unix time that budget applies to
	budget int
}

// add copies the last messages, as far as this second's budget allows.
func (r *recentEvents) add(now time.Time, done []*kafka.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Unix() != r.second {
		r.second, r.budget = now.Unix(), recentPerSecond
	}
	for _, m := range done[max(0, len(done)-r.budget):] {
		// The intended topic of a dead letter can be row text of any length.
		topic := m.Topic
		if len(topic) > schema.MaxTopicName {
			topic = strings.ToValidUTF8(topic[:schema.MaxTopicName], "") + "…"
		}
		e := Event{ID: printableID(m.ID()), Topic: topic, Acked: now, DeadLetter: m.DeadLetterReason()}
		if m.Committed != 0 {
			e.Delay = max(time.Microsecond, now.Sub(time.UnixMicro(m.Committed)))
		}
		r.events = slices.Insert(r.events, 0, e)
		r.budget--
	}
	r.events = r.events[:min(len(r.events), maxRecent)]
}

func (r *recentEvents) newest() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}

// printableID truncates an id, and shows a binary one in hexadecimal.
func printableID(id []byte) string {
	prefix, ellipsis := id, ""
	if len(id) > maxIDBytes {
		prefix, ellipsis = id[:maxIDBytes], "…"
	}
	if !utf8.Valid(id) {
		return fmt.Sprintf(`\x%x%s`, prefix, ellipsis)
	}
	return strings.ToValidUTF8(string(prefix), "") + ellipsis // the cut may split a character
}
