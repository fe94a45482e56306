package statuspage

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
)

const (
	maxSubscribers = 32
	// eventWriteTimeout disconnects a client that does not read. It replaces the server's
	// timeout, which applies to the whole response.
	eventWriteTimeout = 10 * time.Second
)

// ServeEvents serves /status/events: server-sent events, until the client disconnects
// or Run returns. Each event is sent at first, and then whenever its data changes.
func (p *Page) ServeEvents(w http.ResponseWriter, r *http.Request) {
	defer p.subscribers.Add(-1)
	if p.subscribers.Add(1) > maxSubscribers {
		w.Header().Set("Retry-After", "5")
		http.Error(w, "too many clients are subscribed; poll /status instead", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // disables buffering in nginx
	if r.Method == http.MethodHead {
		return
	}
	stream := eventStream{writer: w, sent: make(map[string]string)}
	stream.add("past", newPastEvent(p.samples.latest(kept)))
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	var rates topicRates
	for last := false; ; {
		p.addEvents(&stream, &rates)
		if err := stream.flush(); err != nil || last {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-p.stopped:
			last = true
		case <-ticker.C:
		}
	}
}

func (p *Page) addEvents(stream *eventStream, rates *topicRates) {
	status, now := p.cfg.Status(), time.Now()
	lines, total := p.cfg.Log.Lines()
	stream.add("words", wordsEvent{Words: describe(&status, p.cfg.DeadLetterTopic), Final: status.State == health.PhaseEnded})
	stream.add("state", newStateEvent(&status, p.began))
	for _, s := range p.samples.latest(1) {
		stream.add("point", newPointEvent(s))
	}
	stream.add("topics", rates.update(now, status.Topics))
	stream.add("events", status.Recent)
	stream.add("log", newLogEvent(lines, total))
}

// eventStream writes server-sent events to one client.
type eventStream struct {
	writer  http.ResponseWriter
	pending bytes.Buffer
	sent    map[string]string // the last data of each event
	err     error
}

func (s *eventStream) add(name string, value any) {
	data, err := json.Marshal(value)
	s.err = errors.Join(s.err, err)
	if text := string(data); text != s.sent[name] {
		s.sent[name] = text
		s.pending.WriteString("event: " + name + "\ndata: " + text + "\n\n")
	}
}

func (s *eventStream) flush() error {
	control := http.NewResponseController(s.writer)
	if s.err != nil {
		return s.err
	}
	// The middleware of an application that embeds the relay may not support deadlines.
	err := errors.Join(control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Now().Add(eventWriteTimeout)))
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	if _, err := s.pending.WriteTo(s.writer); err != nil {
		return err
	}
	return control.Flush()
}
