package health

import (
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/kafka/receipt"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// DeadLetters counts the acknowledged dead letters since startup, and those that are still open.
type DeadLetters struct {
	Total      int       `json:"total"`
	LastAt     time.Time `json:"last_at,omitzero"`
	LastReason string    `json:"last_reason,omitempty"`
	// Open counts the dead letters that were neither resent nor deleted. It is nil if this relay cannot know.
	Open *int64 `json:"open,omitempty"`
	// OpenIDs identifies the oldest few of those.
	OpenIDs []string `json:"open_ids,omitempty"`
	// LastUntrackedAt is the time of the last dead letter that Open cannot count, because it has no row with a position.
	LastUntrackedAt time.Time `json:"-"`
}

// reportedOpen withholds a count of 0 if dead letters could be open all the same. A standby does not notice
// the leader's new ones, and a stream without slot recovery does not record its own.
func reportedOpen(s *Status, counted *int64) *int64 {
	records := s.State != PhaseWaitingForSlot && (s.Mode == progress.Polls || s.Recovery != nil)
	if counted != nil && *counted == 0 && !records {
		return nil
	}
	return counted
}

func openDeadLetters(s *Status) float64 {
	if s.DeadLetters.Open == nil {
		return unknown
	}
	return float64(*s.DeadLetters.Open)
}

type deadLetterCounter struct {
	mu    sync.Mutex
	count DeadLetters
}

func (c *deadLetterCounter) add(now time.Time, done []*kafka.Message) {
	for _, m := range done {
		if reason := m.DeadLetterReason(); reason != "" && reason != receipt.ReplayedDeadLetter {
			c.mu.Lock()
			c.count.Total++
			c.count.LastAt, c.count.LastReason = now, reason
			if !queue.RowOf(m).Findable {
				c.count.LastUntrackedAt = now
			}
			c.mu.Unlock()
		}
	}
}

func (c *deadLetterCounter) read() DeadLetters {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count
}
