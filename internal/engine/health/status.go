// Package health reports the state of a relay. One Status feeds /status, the probes, the
// gauges and the status page, so they cannot disagree.
package health

import (
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// Status is the state of a relay at one moment. It holds no payload and no secret.
type Status struct {
	Session
	Ready        bool   `json:"ready"`
	NotReady     string `json:"not_ready,omitempty"`     // all reasons, one per line
	NotStreaming string `json:"not_streaming,omitempty"` // why no events are read
	Available    bool   `json:"available"`
	NotAvailable string `json:"not_available,omitempty"`
	source.Status
	Unacked  Unacked          `json:"unacked"`
	Kafka    Kafka            `json:"kafka"`
	Registry *registry.Status `json:"schema_registry,omitempty"`
	Delays   Delays           `json:"delays"`
	Topics   map[string]Topic `json:"topics"`
	Recent   []Event          `json:"recent"` // a sample, newest first

	DeadLetters DeadLetters `json:"dead_letters"`
	ExactlyOnce bool        `json:"exactly_once"` // transactional.id is set

	// Behind says that PostgreSQL is late in sending its WAL, if nothing else explains that.
	Behind string `json:"-"`
	// Late says that events are later than ready.max-age.
	Late string `json:"-"`
	// StandbyKafka is why a standby cannot connect to Kafka, or nil.
	StandbyKafka error `json:"-"`

	At       time.Time `json:"-"`
	problems []string  // NotReady without the account of the activity
	waiting  map[queue.Group]queue.Waiting
	// sendingStopped is set from the moment that a session stops its producer, until the next session.
	sendingStopped bool
}

// Phase is what a relay is doing.
type Phase string

// The phases. Polling uses the same values.
const (
	PhaseConnecting     Phase = "connecting"
	PhaseWaitingForSlot Phase = "waiting_for_slot"
	PhaseSnapshot       Phase = "snapshot"
	PhaseStreaming      Phase = "streaming"
	PhaseBackingOff     Phase = "backing_off"
	PhaseStopping       Phase = "stopping"
	PhaseEnded          Phase = "ended"
)

// Session is the state of the session loop.
type Session struct {
	State         Phase     `json:"state"`
	Since         time.Time `json:"since"`
	LostSince     time.Time `json:"lost_since,omitzero"` // no session has made progress since this failure
	LastError     string    `json:"last_error,omitempty"`
	LastReason    string    `json:"last_reason,omitempty"`
	LastErrorAt   time.Time `json:"last_error_at,omitzero"`
	WaitingForPID int32     `json:"waiting_for_pid,omitempty"`
	WaitingForApp string    `json:"waiting_for_application,omitempty"`
	ExitCode      int       `json:"exit_code,omitempty"`

	// BeganRecovery reports that LastError only announces a slot recovery.
	BeganRecovery bool `json:"-"`
}

// Unacked describes the events that were read and are not acknowledged.
type Unacked struct {
	Events      int       `json:"events"`
	Bytes       int       `json:"bytes"`
	LimitEvents int       `json:"limit_events"`
	LimitBytes  int       `json:"limit_bytes"`
	Full        bool      `json:"full,omitempty"`  // reading is paused
	Oldest      time.Time `json:"oldest,omitzero"` // earliest commit time, if known
}

// Kafka is the state of the producer.
type Kafka struct {
	kafka.Status
	Problem string `json:"problem,omitempty"` // why events are not sent
}

// Topic counts the events of one topic.
type Topic struct {
	Events  uint64    `json:"events"` // acknowledged since startup
	Waiting int       `json:"waiting,omitempty"`
	Oldest  time.Time `json:"oldest,omitzero"`
	LastAck time.Time `json:"last_ack,omitzero"`
	Stuck   bool      `json:"stuck,omitempty"` // Kafka has a problem, and acknowledges none of the waiting events
}

// Delays sums the latencies from commit to acknowledgement.
type Delays struct {
	Events  uint64  `json:"events"`
	Seconds float64 `json:"seconds"`
}

// Acked returns the number of events acknowledged since startup.
func (s *Status) Acked() (events uint64) {
	for _, t := range s.Topics {
		events += t.Events
	}
	return events
}

// age returns the time from t to the moment of the Status, or 0 for the zero time.
func (s *Status) age(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(0, s.At.Sub(t))
}
