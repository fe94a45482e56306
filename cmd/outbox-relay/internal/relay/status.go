package relay

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// Status is all that a relay knows about itself at one moment: /status prints it, the metrics and /readyz are read from
// it, and the page tells it in words. It holds no payload and no secret.
type Status struct {
	Course
	Ready        bool             `json:"ready"`
	NotReady     string           `json:"not_ready,omitempty"`
	NotStreaming string           `json:"not_streaming,omitempty"` // why no events come
	HeldBack     string           `json:"held_back,omitempty"`     // why events wait although PostgreSQL answers
	Slot         string           `json:"slot"`
	Publication  string           `json:"publication"`
	SystemID     string           `json:"system_id,omitempty"`
	Timeline     int32            `json:"timeline,omitempty"`
	ReceivedLSN  string           `json:"received_lsn,omitempty"`
	ConfirmedLSN string           `json:"confirmed_lsn,omitempty"`
	LastReceived time.Time        `json:"last_received,omitzero"` // absent without a stream
	Catalog      Catalog          `json:"catalog"`
	Lag          *Lag             `json:"lag,omitempty"`     // absent while the slot cannot be looked up
	Polling      *Polling         `json:"polling,omitempty"` // with -mode polling only, in the place of slot and positions
	Unacked      Unacked          `json:"unacked"`
	Kafka        Kafka            `json:"kafka"`
	Registry     *registry.Status `json:"schema_registry,omitempty"` // absent without one
	Progress     *Progress        `json:"progress,omitempty"`        // of a snapshot, or of a backlog
	Delays       Delays           `json:"delays"`
	Topics       map[string]Topic `json:"topics"`
	Recent       []Event          `json:"recent"` // some of the latest, newest first
}

// Course is how the session with the database goes.
type Course struct {
	State         Phase     `json:"state"`
	Since         time.Time `json:"since"`
	LostSince     time.Time `json:"lost_since,omitzero"` // a session was lost, and none has relayed anything after it
	LastError     string    `json:"last_error,omitempty"`
	LastReason    string    `json:"last_reason,omitempty"` // of that error, as in the metrics
	LastErrorAt   time.Time `json:"last_error_at,omitzero"`
	WaitingForPID int32     `json:"waiting_for_pid,omitempty"`
	WaitingForApp string    `json:"waiting_for_application,omitempty"`
	ExitCode      int       `json:"exit_code,omitempty"` // that the process ends with
}

// Catalog is what the server's catalog says of the slot and the publication.
type Catalog struct {
	Slot      string `json:"slot,omitempty"`       // one of slotStates; absent before the first look
	Lost      string `json:"lost,omitempty"`       // why it is
	WALStatus string `json:"wal_status,omitempty"` // reserved, extended, unreserved or lost
	SafeBytes *int64 `json:"safe_bytes,omitempty"` // until it is in danger; absent without max_slot_wal_keep_size
	Tables    string `json:"tables,omitempty"`     // why new rows may not be relayed
	Error     string `json:"error,omitempty"`      // it could not be looked up; the rest is then absent

	SampledAt time.Time `json:"sampled_at,omitzero"` // when it was looked up
}

// Lag is how far the slot is behind the server.
type Lag struct {
	ReceivedBytes  int64 `json:"received_bytes"` // of WAL, as the next two
	ConfirmedBytes int64 `json:"confirmed_bytes"`
	RetainedBytes  int64 `json:"retained_bytes"`
	XminAge        int64 `json:"xmin_age"` // in transactions, of what it keeps from vacuum
}

// Polling is how the outbox tables are.
type Polling struct {
	Leader string `json:"leader"`       // the relay that has the lease
	Ready  int64  `json:"ready_events"` // positions drawn and not relayed
	Gaps   int64  `json:"open_gaps"`    // of these, those below a relayed event
	Error  string `json:"error,omitempty"`
}

// Unacked is what is on its way, and how much may be.
type Unacked struct {
	Events      int       `json:"events"`
	Bytes       int       `json:"bytes"`
	LimitEvents int       `json:"limit_events"`
	LimitBytes  int       `json:"limit_bytes"`
	Oldest      time.Time `json:"oldest,omitzero"` // its commit; absent if nobody knows
}

// Kafka is how it goes with the brokers.
type Kafka struct {
	kafka.Status
	Problem string `json:"problem,omitempty"` // why no events go
}

// Topic is what has gone to a topic since the start, and what waits for it.
type Topic struct {
	Events  uint64    `json:"events"`
	Waiting int       `json:"waiting,omitempty"`
	Oldest  time.Time `json:"oldest,omitzero"` // commit of the oldest that waits
}

// Delays are the times from commit to acknowledgement, of all events whose commit time is known.
type Delays struct {
	Events  uint64  `json:"events"`
	Seconds float64 `json:"seconds"` // together
}

// Status tells how the relay is. It does not wait for anything.
func (r *Relay) Status() Status {
	s := r.state.status()
	s.Slot, s.Publication = r.cfg.Replication.Slot, r.cfg.Replication.Publication
	s.ReceivedLSN = pglogrepl.LSN(r.received.Load()).String()
	s.Unacked.LimitEvents, s.Unacked.LimitBytes = r.cfg.Limits.Records, r.cfg.Limits.Bytes
	s.Progress, s.Recent, s.Delays = r.progress.Load(), r.recent.newest(), r.cfg.Metrics.delayed()
	s.Topics = r.cfg.Metrics.byLabel(s.Topics)
	s.Kafka.Status = r.cfg.Producer.Status()
	if r.cfg.Registry != nil {
		s.Registry = new(r.cfg.Registry.Status())
	}
	if sample := r.sample.Load(); sample != nil {
		r.catalog(&s, sample)
	}
	if p := r.polled.Load(); p != nil {
		s.ReceivedLSN, s.ConfirmedLSN, s.SystemID = "", "", ""
		s.Polling = &Polling{p.Leader, p.Waiting, p.Gaps, said(p.Err)}
		if p.At.After(s.Since) {
			s.Catalog.Tables = said(p.Setup)
		}
	}
	s.HeldBack = said(r.heldBack())
	s.judge(r.cfg.ReadyMaxAge)
	return s
}

// catalog adds what the newest look at the server has found.
func (r *Relay) catalog(s *Status, sample *start.Sample) {
	if sample.Err != nil {
		s.Catalog.Error = sample.Err.Error()
		return
	}
	s.Catalog.Slot, s.Catalog.SampledAt = slotState(sample.Slot()), sample.At
	if sample.At.After(s.Since) { // an older one may not know the publication that was made for the stream
		s.Catalog.Tables = said(sample.Tables)
	}
	if slot := sample.Slot(); slot != nil {
		s.Catalog.Lost, _ = slot.Lost()
		s.Catalog.WALStatus, s.Catalog.SafeBytes = slot.WALStatus, slot.SafeWALSize
		s.Lag = &Lag{r.unread(sample), sample.Facts.Unconfirmed(), sample.Facts.Retained(), slot.XminAge}
	}
}

// unread is how much WAL was not received when the sample was taken. It starts from the slot's position where this
// process has received nothing yet.
func (r *Relay) unread(s *start.Sample) int64 {
	received := max(r.received.Load(), uint64(s.Slot().ConfirmedFlushLSN))
	return max(0, int64(s.Facts.End)-int64(received))
}

// slotStates are what a slot can be.
var slotStates = []string{"active", "inactive", "lost", "missing"}

func slotState(slot *start.Slot) string {
	_, lost := slot.Lost()
	switch {
	case lost:
		return "lost"
	case slot == nil:
		return "missing"
	case slot.Active:
		return "active"
	}
	return "inactive"
}

// said is what an error says, "" for none.
func said(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Phase is what a relay is doing.
type Phase string

// The phases, in the order in which a relay goes through them.
const (
	PhaseConnecting     Phase = "connecting"
	PhaseWaitingForSlot Phase = "waiting_for_slot"
	PhaseSnapshot       Phase = "snapshot"
	PhaseStreaming      Phase = "streaming"
	PhaseBackingOff     Phase = "backing_off"
	PhaseStopping       Phase = "stopping"
	PhaseEnded          Phase = "ended"
)

// phases lists them all, for the metric.
var phases = []Phase{PhaseConnecting, PhaseWaitingForSlot, PhaseSnapshot, PhaseStreaming, PhaseBackingOff, PhaseStopping, PhaseEnded}

// state is what the session tells about itself.
type state struct {
	mu     sync.Mutex
	course Course
	source Source // nil unless streaming
	flow   *flow  // of the latest session
	live   bool   // that session goes on
}

// status is the session's part of a Status.
func (s *state) status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := Status{Course: s.course}
	if s.flow != nil {
		out.ConfirmedLSN = pglogrepl.LSN(s.flow.confirmed.Load()).String()
	}
	if s.live {
		out.Unacked, out.Topics = s.flow.waits()
	}
	if s.source != nil {
		position := s.source.Position()
		out.LastReceived, out.SystemID, out.Timeline = s.source.LastReceived(), position.SystemID, position.Timeline
	}
	return out
}

// note changes the course.
func (s *state) note(change func(*Course)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.course)
}

func (s *state) enter(p Phase) { s.note(func(c *Course) { c.enter(p) }) }

func (c *Course) enter(p Phase) {
	if c.State != p {
		c.State, c.Since = p, time.Now()
	}
}

func (c *Course) fail(err error) {
	c.LastError, c.LastReason, c.LastErrorAt = err.Error(), replication.Reason(err), time.Now()
}

// waitFor notes who has what a session needs.
func (s *state) waitFor(pid int32, application string) {
	s.note(func(c *Course) {
		c.enter(PhaseWaitingForSlot)
		c.WaitingForPID, c.WaitingForApp = pid, application
	})
}

// began notes a session, with its source or, for a snapshot, none.
func (s *state) began(p Phase, source Source, f *flow) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.course.State, s.course.Since = p, time.Now()
	s.course.WaitingForPID, s.course.WaitingForApp = 0, ""
	s.source, s.flow, s.live = source, f, true
}

func (s *state) ended() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.source, s.live = nil, false
}

// relays reports whether a session has relayed anything since one was lost.
func (s *state) relays() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.course.LostSince.IsZero()
}

// lose notes why a session is lost, and that no other has relayed anything yet.
func (s *state) lose(err error) {
	s.note(func(c *Course) {
		c.fail(err)
		c.enter(PhaseBackingOff)
		if c.LostSince.IsZero() {
			c.LostSince = c.LastErrorAt
		}
	})
}

// end notes what the relay has ended with, nil after a stop in good order.
func (s *state) end(err error) {
	s.note(func(c *Course) {
		c.enter(PhaseEnded)
		if err != nil {
			c.fail(err)
			c.ExitCode = ExitCode(err)
		}
	})
}

const (
	// recentEvents is how many events are remembered.
	recentEvents = 24
	// recentASecond bounds how many events of a second are looked at, so that a
	// million of them cost no more than a handful.
	recentASecond = 6
	// recentID is how much of an id is kept, in bytes; a UUID has 36.
	recentID = 64
)

// Event is one that the brokers have acknowledged: which it was, never what it said.
type Event struct {
	ID    string        `json:"id"`
	Topic string        `json:"topic"`
	Acked time.Time     `json:"acked"`
	Delay time.Duration `json:"delay,omitempty"` // since its commit; 0 if that is not known
}

// recent remembers a few of the latest events.
type recent struct {
	mu     sync.Mutex
	events []Event // newest first
	second int64   // of the budget, since 1970
	left   int     // of the budget
}

// note remembers the last of the messages, as far as this second's budget goes. It copies
// what it keeps: the memory of an acknowledged record is used again.
func (r *recent) note(now time.Time, done []*kafka.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Unix() != r.second {
		r.second, r.left = now.Unix(), recentASecond
	}
	for _, m := range done[max(0, len(done)-r.left):] {
		e := Event{ID: printable(m.ID()), Topic: m.Topic, Acked: now}
		if m.Committed != 0 {
			e.Delay = max(time.Microsecond, now.Sub(time.UnixMicro(m.Committed)))
		}
		r.events = slices.Insert(r.events, 0, e)
		r.left--
	}
	r.events = r.events[:min(len(r.events), recentEvents)]
}

func (r *recent) newest() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}

// printable shows an id that is no text as its bytes.
func printable(id []byte) string {
	start := id[:min(len(id), recentID)]
	if !utf8.Valid(id) {
		return fmt.Sprintf(`\x%x`, start)
	}
	return strings.ToValidUTF8(string(start), "") // it may have been cut within a character
}
