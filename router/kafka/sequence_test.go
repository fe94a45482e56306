package kafka

import (
	"io"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/router"
)

// steppedSession drives one partition without a connection, so that a test chooses the time and the outcome of each request.
type steppedSession struct {
	t         *testing.T
	session   *session
	partition *partition
	now       time.Time
	inFlight  []*request
}

// newSteppedSession returns a session whose first batch has just been acknowledged.
func newSteppedSession(t *testing.T) *steppedSession {
	t.Helper()
	cfg := Config{BootstrapServers: []string{"127.0.0.1:1"}, RetryBackoff: time.Millisecond, RetryBackoffMax: time.Millisecond}
	cfg.DeadLetters.Topic = "dead"
	producer, err := New(cfg, zerolog.Nop(), ignoringObserver{})
	if err != nil {
		t.Fatal(err)
	}
	producer.who = identity{id: 1}
	s := &steppedSession{t: t, session: newSession(producer, ignoringSource{}), now: time.Now()}
	events := s.session.topicOf("events")
	s.partition = &partition{topic: events, leader: &node{id: 1}}
	events.usable, events.partitions = true, []*partition{s.partition}
	s.send(1)
	s.respond(sarama.ErrNoError)
	return s
}

// trySend queues new records, lets any backoff pass, and reports whether the session sends a batch.
func (s *steppedSession) trySend(records int) bool {
	for range records {
		s.session.accept(&Message{Record: router.Record{Topic: s.partition.topic.name, Timestamp: NoTimestamp}}, s.now)
	}
	s.now = s.now.Add(10 * time.Millisecond)
	s.session.expire(s.now)
	r := s.session.fillRequest(s.partition.leader, s.now)
	if len(r.parts) == 0 {
		return false
	}
	s.inFlight = append(s.inFlight, r)
	return true
}

func (s *steppedSession) send(records int) {
	s.t.Helper()
	if !s.trySend(records) {
		s.t.Fatal("no batch was sent")
	}
}

func (s *steppedSession) finishOldest(a *answer) {
	a.request, s.inFlight = s.inFlight[0], s.inFlight[1:]
	s.session.received(a, s.now)
}

func (s *steppedSession) respond(code sarama.KError) {
	response := new(sarama.ProduceResponse)
	response.AddTopicPartition(s.partition.topic.name, s.partition.id, code)
	s.finishOldest(&answer{resp: response})
}

func (s *steppedSession) loseResponse() { s.finishOldest(&answer{err: io.EOF}) }

type ignoringSource struct{ Source }

func (ignoringSource) Acked([]*Message) {}

type ignoringObserver struct{}

func (ignoringObserver) Acked(string, int, int) {}
func (ignoringObserver) Sent(string)            {}
func (ignoringObserver) Failure(string)         {}
func (ignoringObserver) Failed(string)          {}
func (ignoringObserver) Rebuilt(string)         {}
func (ignoringObserver) DeadLetter(string)      {}

// A broker without state for the producer accepts any sequence number. It would append the second batch even if the first failed.
func TestSecondBatchInFlightNeedsARecentAcknowledgementOfTheSameLeaderAndEpoch(t *testing.T) {
	t.Parallel()
	for name, sendFirst := range map[string]func(*steppedSession){
		"idle partition": func(s *steppedSession) {
			s.now = s.now.Add(time.Hour)
			s.send(1)
		},
		"new epoch before the first batch": func(s *steppedSession) {
			s.session.who.epoch++
			s.send(1)
		},
		"new epoch after the first batch": func(s *steppedSession) {
			s.send(1)
			s.session.who.epoch++
		},
		"new leader": func(s *steppedSession) {
			s.send(1)
			s.partition.leader = &node{id: 2}
		},
		"retry of two batches": func(s *steppedSession) {
			s.send(1)
			s.send(1)
			s.loseResponse()
			s.loseResponse()
			s.send(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSteppedSession(t)
			sendFirst(s)
			if s.trySend(1) {
				t.Fatal("a second batch was sent before the first was acknowledged")
			}
			s.respond(sarama.ErrNoError)
			s.send(0)
		})
	}
}

// If other records reused the sequence numbers of an appended batch, the broker would acknowledge them as duplicates and drop them.
func TestRejectionBumpsTheEpochIfABatchMayHaveBeenAppended(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		afterSend func(*steppedSession)
		bumps     bool
	}{
		"nothing was appended": {bumps: false, afterSend: func(s *steppedSession) {
			s.send(1)
			s.respond(sarama.ErrMessageSizeTooLarge)
			s.respond(sarama.ErrOutOfOrderSequenceNumber)
		}},
		"the next batch had no response": {bumps: true, afterSend: func(s *steppedSession) {
			s.send(1)
			s.respond(sarama.ErrMessageSizeTooLarge)
			s.loseResponse()
		}},
		"an earlier attempt was withdrawn": {bumps: true, afterSend: func(s *steppedSession) {
			s.inFlight[0].withdrawn = true
			s.loseResponse()
			for range 2 { // the batch, and then its first record alone
				s.send(0)
				s.respond(sarama.ErrInvalidRecord)
			}
		}},
		"the topic is rejected after a lost response": {bumps: true, afterSend: func(s *steppedSession) {
			s.loseResponse()
			s.session.refuseTopic(s.partition.topic, sarama.ErrTopicAuthorizationFailed, "")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSteppedSession(t)
			before := s.session.who.epoch
			s.send(2)
			test.afterSend(s)
			if bumped := s.session.who.epoch > before; bumped != test.bumps {
				t.Errorf("the epoch was bumped: %t, want %t", bumped, test.bumps)
			}
		})
	}
}
