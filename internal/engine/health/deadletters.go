package health

import (
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// DeadLetters counts the acknowledged dead letters since startup.
type DeadLetters struct {
	Total      int       `json:"total"`
	LastAt     time.Time `json:"last_at,omitzero"`
	LastReason string    `json:"last_reason,omitempty"`
}

type deadLetterCounter struct {
	mu    sync.Mutex
	count DeadLetters
}

func (c *deadLetterCounter) add(now time.Time, done []*kafka.Message) {
	for _, m := range done {
		if reason := m.DeadLetterReason(); reason != "" {
			c.mu.Lock()
			c.count = DeadLetters{Total: c.count.Total + 1, LastAt: now, LastReason: reason}
			c.mu.Unlock()
		}
	}
}

func (c *deadLetterCounter) read() DeadLetters {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count
}
