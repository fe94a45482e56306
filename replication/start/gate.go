package start

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/streamwatch"
)

// gateInterval is how long a relay that left a free slot to others waits before it looks again.
const gateInterval = 250 * time.Millisecond

func (s *Session) mayLead(ctx context.Context) bool {
	gate, ok := s.report.(streamwatch.LeadershipGate)
	return !ok || gate.MayLead(ctx)
}
