package command

import (
	"context"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// findDeleting returns the evidence that a writer deletes its rows, or nil. It only qualifies a command's result,
// so a failure becomes a warning.
func findDeleting(ctx context.Context, s *settings.Settings, p daemon.Process) *progress.Deleting {
	var found *progress.Deleting
	config, err := s.CompleteForCommand()
	if err == nil {
		found, err = config.FindDeleting(ctx)
	}
	if err != nil {
		fmt.Fprintln(p.Stderr, "warning:", err)
	}
	return found
}
