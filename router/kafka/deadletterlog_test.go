package kafka

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
)

// No further dead letter or answer has to arrive for the count to be logged.
func TestDeadLetterCountIsDueWhenTheIntervalEnds(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p, err := New(Config{BootstrapServers: []string{"127.0.0.1:1"}}, zerolog.New(&out), nil)
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	var m Message
	m.dead = &RecordError{Refusal: Refusal{Reason: "A"}}
	for range 3 {
		p.deadLetterLog.add(&m, 0, start)
	}
	idle := &session{Producer: p, questions: questions{asking: true, silent: true}}
	due := idle.wake(start)
	p.deadLetterLog.writeDue(due.Add(-time.Millisecond))
	if !due.Equal(start.Add(loglimit.Interval)) || strings.Count(out.String(), "\n") != 1 {
		t.Fatalf("the session wakes after %s, and has logged\n%s", due.Sub(start), &out)
	}
	p.deadLetterLog.writeDue(due)
	if !strings.Contains(out.String(), `"count":2`) || !idle.wake(due).After(due.Add(loglimit.Interval)) {
		t.Errorf("the count is not logged, or is still due:\n%s", &out)
	}
}
