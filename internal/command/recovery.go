package command

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// recoveryInEffect reports whether a relay with these options would recover a lost slot. If the
// database cannot be asked, only -slot.recover counts.
func recoveryInEffect(ctx context.Context, s *settings.Settings) bool {
	source := s.Relay.Settings
	if source.Recover || !source.RecoverIfSetUp {
		return source.Recover
	}
	source.Replication, source.Polling = s.Connection(), s.Polls()
	state, err := source.Inspect(ctx)
	return err == nil && state.Recover
}
