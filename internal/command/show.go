package command

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/internal/show"
)

// runShow is -show. Exit code 3 always means that a row cannot be sent.
func runShow(ctx context.Context, s *settings.Settings, p daemon.Process) error {
	config, err := s.CompleteForCommand()
	if err != nil {
		return daemon.Configuration(err)
	}
	config.Replication.Selection.Where, config.Replication.Routable = s.Show.Where, config.Routable
	shown := show.Config{Replication: config.Replication, Routing: &config.Options, Registry: config.Registry, Format: show.Format(s.Show.Format)}
	switch counts, err := show.Run(ctx, shown, p.Stdout); {
	case errors.Is(err, syscall.EPIPE): // the reader has seen enough
	case pgsession.IsRejected(err):
		return daemon.Configuration(fmt.Errorf("show: %w", hintAtCondition(err, s, s.Show.Where)))
	case err != nil:
		return fmt.Errorf("show: %w", err)
	case counts.Unsendable > 0:
		return &daemon.ExitError{Code: daemon.Human, Err: fmt.Errorf("show: %d of %d rows cannot be sent", counts.Unsendable, counts.Rows)}
	case counts.Rows == 0:
		fmt.Fprintln(p.Stderr, "No row matches. A row must be committed, and still be in a table of table.include.list.")
	}
	return nil
}
