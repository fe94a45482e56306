package command_test

import (
	"context"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/command"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

func TestRepeatedSkipIDWarnsAndKeepsTheLast(t *testing.T) {
	t.Parallel()
	const required = "-database.url postgres://relay@127.0.0.1/shop -bootstrap.servers 127.0.0.1:9092 "
	for args, warns := range map[string]bool{
		"-skip.id A -skip.id B":                true,
		"--skip.id=A -mode polling -skip.id=B": true,
		"-skip.id B":                           false,
	} {
		var log strings.Builder
		var skipped string
		process := daemon.Process{Args: strings.Fields(required + args), Env: []string{"OUTBOX_RELAY_SKIP_ID=C"}, Stderr: &log}
		err := command.Run(t.Context(), process, "test", func(_ context.Context, _ daemon.Process, s *settings.Settings) error {
			skipped = s.Relay.Errors.Skip.ID
			return nil
		})
		if err != nil || skipped != "B" || strings.Contains(log.String(), "only the last one counts") != warns {
			t.Errorf("%s: skips %q, error %v, log %q", args, skipped, err, log.String())
		}
	}
}
