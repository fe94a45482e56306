package registry

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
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
	registry *Registry
	ask      func(*side, *answer, *schema.Registered)
	turns    map[string]chan struct{} // by subject; closed when the last question about it has ended
	waiting  []*kafka.Message
	room     []*kafka.Message
	last     struct{ key, value found } // of the message before: topics come in runs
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
	if own := m.Key; !key.fill(&m.Key) || !value.fill(&m.Value) {
		m.Key = own // as m.KeySchema reads it
		s.refuse(m, key, value)
	}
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

// fill puts the id into a key's or a value's frame, and writes it anew where the schema
// is somebody else's. It reports false for what cannot be sent.
func (a *answer) fill(data *[]byte) bool {
	switch {
	case a == nil:
		return true
	case a.refused != nil:
		return false
	}
	binary.BigEndian.PutUint32((*data)[1:], a.id)
	if a.as == nil {
		return true
	}
	translated, err := a.as.translated(*data)
	if err == nil {
		*data = translated
	}
	return err == nil
}

// refuse makes a message one that can never be sent, which the producer treats as any
// other. A dead letter is for people, who have no schema for it.
func (s *source) refuse(m *kafka.Message, key, value *answer) {
	r := &kafka.Refusal{Stage: kafka.StageValue, Topic: m.Topic, Partition: -1, Reason: kafka.ReasonSchema}
	switch {
	case key != nil && key.refused != nil:
		r.Stage, r.Detail = kafka.StageKey, key.refused.Error()
	case value != nil && value.refused != nil:
		r.Detail = value.refused.Error()
	default:
		r.Detail = "it cannot be written by the latest version of its subject's schema, which use.latest.version asks for"
	}
	m.Refused = r
	m.Key, m.Value = readable(m.Key, m.KeySchema), readable(m.Value, m.ValueSchema)
}

// translation writes values anew by a schema that is somebody else's: fields by their
// names, numbers widened, and defaults for what is not sent.
type translation struct{ read, write *avro.Schema }

// translate returns nil where both schemas write the same bytes.
func translate(mine, theirs string) (*translation, error) {
	from, err := parse(mine)
	if err != nil {
		return nil, err
	}
	to, err := parse(theirs)
	if err != nil {
		return nil, err
	}
	t := &translation{write: to}
	if t.read, err = avro.Resolve(from, to); err != nil || bytes.Equal(from.Canonical(), to.Canonical()) {
		return nil, err
	}
	return t, nil
}

// parse allows the dashes that Java allows in a namespace.
func parse(text string) (*avro.Schema, error) { return avro.Parse(text, avro.WithLaxNames(nil)) }

// translated returns the value with its frame, in memory of its own.
func (t *translation) translated(value []byte) ([]byte, error) {
	var tree any
	// The tags say which type of a union each value is: without them a structure of one
	// field could be taken for a tag.
	if _, err := t.read.Decode(value[schema.FrameSize:], &tree, avro.TaggedUnions()); err != nil {
		return nil, err
	}
	return t.write.AppendEncode(bytes.Clone(value[:schema.FrameSize]), tree)
}

// readable is a key or value for people, who have no schema for it: a text as it is,
// anything else as JSON.
func readable(data []byte, of *schema.Registered) []byte {
	switch {
	case data == nil || of == nil:
		return data
	case of.Text == `"bytes"`:
		return data[schema.FrameSize:]
	}
	s, err := parse(of.Text)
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
