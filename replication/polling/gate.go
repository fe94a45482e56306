package polling

import "context"

// leadershipGate is implemented by a Reporter that may leave a free lease to other relays.
type leadershipGate interface {
	MayLead(ctx context.Context) bool
}

func (s *Source) mayLead(ctx context.Context) bool {
	gate, ok := s.report.(leadershipGate)
	return !ok || gate.MayLead(ctx)
}
