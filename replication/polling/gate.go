package polling

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/postgres/streamwatch"
)

func (s *Source) mayLead(ctx context.Context) bool {
	gate, ok := s.report.(streamwatch.LeadershipGate)
	return !ok || gate.MayLead(ctx)
}
