package start

import (
	"context"
	"time"
)

// gateInterval is how long a relay that left a free slot to others waits before it looks again.
const gateInterval = 250 * time.Millisecond

// leadershipGate is implemented by a Reporter that may leave a free slot to other relays.
type leadershipGate interface {
	MayLead(ctx context.Context) bool
}

func (s *Session) mayLead(ctx context.Context) bool {
	gate, ok := s.report.(leadershipGate)
	return !ok || gate.MayLead(ctx)
}
