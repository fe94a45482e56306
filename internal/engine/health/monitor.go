package health

import (
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// Monitor records what the session loop reports and assembles a Status. It is safe
// for concurrent use.
type Monitor struct {
	metrics *Metrics
	limits  queue.Limits
	maxAge  time.Duration
	recent  recentEvents
	dead    deadLetterCounter

	mu      sync.Mutex
	session Session
	queue   *queue.Queue    // nil between sessions
	stopped <-chan struct{} // see SendsUntil

	lastHeartbeat time.Time
	maxDelay      time.Duration // since the last TakeMaxDelay
}

// NewMonitor returns a Monitor. maxAge is ready.max-age.
func NewMonitor(metrics *Metrics, limits queue.Limits, maxAge time.Duration) *Monitor {
	return &Monitor{metrics: metrics, limits: limits, maxAge: maxAge, session: Session{State: PhaseConnecting, Since: time.Now()}}
}

func (s *Session) enter(phase Phase) {
	if s.State != phase && s.State != PhaseEnded {
		s.State, s.Since = phase, time.Now()
		s.WaitingForPID, s.WaitingForApp = 0, ""
	}
}

func (s *Session) recordError(err error) {
	s.LastError, s.LastReason, s.LastErrorAt = err.Error(), errclass.Reason(err), time.Now()
	s.BeganRecovery = source.AnnouncesRecovery(err)
}

// Enter records a new phase.
func (m *Monitor) Enter(phase Phase) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.session.enter(phase)
}

// Standby records that another relay is the leader.
func (m *Monitor) Standby(pid int32, name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.session.enter(PhaseWaitingForSlot)
	m.session.WaitingForPID, m.session.WaitingForApp = pid, name
}

// SetQueue sets the queue of the running session, or nil.
func (m *Monitor) SetQueue(q *queue.Queue) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue = q
}

// SendsUntil sets the channel that is closed when the new session stops sending. A stopped producer forgets its
// unanswered requests, so its own status would look healthy.
func (m *Monitor) SendsUntil(stopped <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopped = stopped
}

// Failed records a session failure that will be retried.
func (m *Monitor) Failed(err error) {
	m.metrics.reconnects.WithLabelValues(errclass.Reason(err)).Inc()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.session.enter(PhaseBackingOff)
	m.session.recordError(err)
	if m.session.LostSince.IsZero() {
		m.session.LostSince = m.session.LastErrorAt
	}
}

// Progressed records that a session works.
func (m *Monitor) Progressed() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.session.LostSince = time.Time{}
}

// Ended records the result of the relay. err is nil after a graceful shutdown.
func (m *Monitor) Ended(err error, exitCode int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.session.enter(PhaseEnded)
	m.session.ExitCode = exitCode
	if err != nil {
		m.session.recordError(err)
	}
}

// Acked records the latency of acknowledged messages, and samples them.
func (m *Monitor) Acked(done []*kafka.Message, now time.Time) {
	m.recent.add(now, done)
	m.dead.add(now, done)
	micros := now.UnixMicro()
	var longest int64
	for _, message := range done {
		if message.Committed != 0 {
			delay := max(0, micros-message.Committed) // the clock may have been set back
			m.metrics.latency.Observe(float64(delay) / 1e6)
			longest = max(longest, delay)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.maxDelay = max(m.maxDelay, time.Duration(longest)*time.Microsecond)
}

// TakeMaxDelay returns the longest latency from commit to acknowledgement since its last call, so it can have only one caller.
func (m *Monitor) TakeMaxDelay() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	longest := m.maxDelay
	m.maxDelay = 0
	return longest
}

// HeartbeatAcked counts a heartbeat in events_total and as the last acknowledgement, so that
// liveness alerts on either work while the outbox is idle.
func (m *Monitor) HeartbeatAcked(topic string, now time.Time) {
	m.metrics.labels.acked.WithLabelValues(topic).Inc()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastHeartbeat = now
}

// Components are the states that the parts of a relay report themselves.
type Components struct {
	Source   source.Status
	Paused   error // why the pipeline does not accept rows, or nil
	Kafka    kafka.Status
	Registry *registry.Status // nil without a schema registry

	StandbyKafka      error // why a standby cannot connect to Kafka, or nil
	ExactlyOnce       bool
	OpenDeadLetters   *int64 // nil if unknown
	OpenDeadLetterIDs []string
}

// Status returns the current state without blocking.
func (m *Monitor) Status(c Components) Status {
	m.mu.Lock()
	session, q, stopped, lastHeartbeat := m.session, m.queue, m.stopped, m.lastHeartbeat
	m.mu.Unlock()
	var stats queue.Stats
	if q != nil {
		stats = q.Stats()
	}
	if stats.Oldest.IsZero() { // held events are newer than queued ones
		stats.Oldest = c.Source.OldestHeld
	}
	s := Status{
		At:       time.Now(),
		Session:  session,
		Status:   c.Source,
		Kafka:    Kafka{Status: c.Kafka},
		Registry: c.Registry,
		Delays:   m.metrics.delays(),
		Recent:   m.recent.newest(),
		Unacked: Unacked{
			Events:      stats.Records,
			Bytes:       stats.Bytes,
			LimitEvents: m.limits.Records,
			LimitBytes:  m.limits.Bytes,
			Full:        stats.Full,
			Oldest:      stats.Oldest,
		},
	}
	s.StandbyKafka = c.StandbyKafka
	s.ExactlyOnce, s.DeadLetters = c.ExactlyOnce, m.dead.read()
	s.DeadLetters.Open, s.DeadLetters.OpenIDs = reportedOpen(&s, c.OpenDeadLetters), c.OpenDeadLetterIDs
	s.Topics, s.waiting = m.metrics.labels.summarize(stats.Groups)
	if c.Paused != nil {
		s.HeldBack = c.Paused.Error()
	}
	if s.Lag != nil {
		s.Lag.Seconds = s.age(stats.Oldest).Seconds()
	}
	select {
	case <-stopped:
		s.sendingStopped = true
	default:
	}
	s = Evaluate(s, m.maxAge)
	// Only after Evaluate: heartbeats have their own producer, and must not hide a stall of the events.
	if lastHeartbeat.After(s.Kafka.LastAck) {
		s.Kafka.LastAck = lastHeartbeat
	}
	return s
}
