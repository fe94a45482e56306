package registry

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/avro"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

// source is another Source whose messages wait, in their order, until the ids of their
// schemas are known. While the first waits, those behind it are asked for already.
// The producer alone uses it.
type source struct {
	kafka.Source
	registry  *Registry
	ask       func(*side, *answer, *schema.Registered)
	turns     map[string]chan struct{} // by subject; closed when the last question about it has ended
	waiting   []*kafka.Message
	room      []*kafka.Message
	last      struct{ key, value found } // of the message before: topics come in runs
	refetched bool                       // the latest version was fetched again for the first waiting message
}

// found is a question with its answer.
type found struct {
	question
	*answer
}

// Source gives src's messages with their ids. wake must make src's Ready readable. stop
// ends the questions under way and waits for them.
func (r *Registry) Source(ctx context.Context, src kafka.Source, wake func()) (with kafka.Source, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	s := &source{Source: src, registry: r, turns: map[string]chan struct{}{}, room: make([]*kafka.Message, 0, 1024)}
	s.ask = func(side *side, a *answer, of *schema.Registered) {
		a.asking = true
		// A registry judges a schema by the versions before it: those of one subject go in the order of their events.
		before, done := s.turns[a.subject], make(chan struct{})
		s.turns[a.subject] = done
		asking.Go(func() {
			defer close(done)
			if before != nil {
				<-before
			}
			r.resolve(ctx, side, a, of)
			wake()
		})
	}
	asking.Go(func() { r.revalidate(ctx) })
	return s, func() {
		cancel()
		asking.Wait()
	}
}

// Closed implements kafka.Source.
func (s *source) Closed() bool { return len(s.waiting) == 0 && s.Source.Closed() }

// Take implements kafka.Source.
func (s *source) Take(dst []*kafka.Message) []*kafka.Message {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	for len(s.waiting) > 0 && len(dst) < cap(dst) && s.complete(s.waiting[0]) {
		dst = append(dst, s.waiting[0])
		s.waiting = s.waiting[1:]
	}
	if len(s.waiting) > 0 {
		s.wait(s.Source.Take(s.room[:0]))
		return dst
	}
	s.waiting = nil // its memory was for an outage
	clear(s.turns)
	first := len(dst)
	dst = s.Source.Take(dst)
	for i := first; i < len(dst); i++ {
		if !s.complete(dst[i]) {
			s.wait(dst[i:])
			return dst[:i]
		}
	}
	return dst
}

// wait keeps messages back, and asks for what they need.
func (s *source) wait(messages []*kafka.Message) {
	for _, m := range messages {
		s.answers(m)
	}
	s.waiting = append(s.waiting, messages...)
}

// complete fills the ids into a message. It reports false if one is not known yet.
func (s *source) complete(m *kafka.Message) bool {
	key, value := s.answers(m)
	if key != nil && !key.known || value != nil && !value.known {
		return false
	}
	stage, last := kafka.StageKey, key
	var framedValue []byte
	framedKey, err := s.registry.frame(key, m.Key)
	if err == nil {
		stage, last = kafka.StageValue, value
		framedValue, err = s.registry.frame(value, m.Value)
	}
	switch {
	case err == nil:
		m.Key, m.Value = framedKey, framedValue
	case last.refused == nil && !s.refetched && time.Now().After(last.until):
		// The value may fit a version that was registered after the cached one.
		last.known, s.refetched = false, true
		s.answers(m)
		return false
	default:
		m.Refused = &kafka.Refusal{Stage: stage, Topic: m.Topic, Partition: -1, Reason: kafka.ReasonSchema, Detail: err.Error()}
		m.Key, m.Value = readable(m.Key, m.KeySchema), readable(m.Value, m.ValueSchema)
	}
	s.refetched = false
	return true
}

// answers are what is known of a message's schemas, nil for one that it has not. What is
// not known is asked for.
func (s *source) answers(m *kafka.Message) (key, value *answer) {
	if m.KeySchema != nil && m.Key != nil {
		key = s.answer(s.registry.key, m.Topic, m.KeySchema, &s.last.key)
	}
	if m.ValueSchema != nil && m.Value != nil {
		value = s.answer(s.registry.value, m.Topic, m.ValueSchema, &s.last.value)
	}
	return key, value
}

func (s *source) answer(side *side, topic string, of *schema.Registered, last *found) *answer {
	q := question{side: side, topic: topic, text: of.Text}
	if last.question == q && last.known && last.refused == nil {
		return last.answer
	}
	a := s.registry.find(q, of)
	*last = found{q, a}
	if a.known && a.refused != nil && a.subject != "" && time.Now().After(a.until) {
		a.known = false
	}
	if !a.known && !a.asking {
		s.ask(side, a, of)
	}
	return a
}

// frame returns a key or value with its schema id, converted to the registry's schema if
// necessary. Only the id is written in place. The lock is held.
func (r *Registry) frame(a *answer, data []byte) ([]byte, error) {
	switch {
	case a == nil:
		return data, nil
	case a.refused != nil:
		return nil, a.refused
	}
	binary.BigEndian.PutUint32(data[1:], uint32(a.id))
	if a.transcoder == nil {
		return data, nil
	}
	converted, omitted, err := a.transcoder.Append(bytes.Clone(data[:schema.FrameSize]), data[schema.FrameSize:])
	if err != nil {
		return nil, fmt.Errorf("the event does not fit the latest schema of subject %q (use.latest.version): %w; register a version that accepts it", a.foundIn, err)
	}
	r.warnAboutOmitted(a, omitted)
	return converted, nil
}

// parse allows the dashes that Java allows in a namespace.
func parse(text string) (*avro.Schema, error) { return avro.Parse(text, avro.WithLaxNames(nil)) }

// readable is a key or value for people, who have no schema for it: a text as it is,
// anything else as JSON.
func readable(data []byte, of *schema.Registered) []byte {
	if data == nil || of == nil {
		return data
	}
	return readableWith(parse, data, of.Text)
}

func readableWith(parse func(string) (*avro.Schema, error), data []byte, schemaText string) []byte {
	if schemaText == `"bytes"` {
		return data[schema.FrameSize:]
	}
	s, err := parse(withoutLeadingDot.Replace(schemaText))
	if err != nil {
		return data
	}
	var tree any
	if _, err := s.Decode(data[schema.FrameSize:], &tree, avro.TaggedUnions()); err != nil {
		return data
	}
	out, err := s.EncodeJSON(tree)
	if err != nil {
		return data
	}
	var text string
	if json.Unmarshal(out, &text) == nil {
		return []byte(text)
	}
	return out
}
