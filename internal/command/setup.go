package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/internal/setup"
	"github.com/outbox-relay/outbox-relay/internal/setup/provision"
)

// lacksOnlyBrokers reports whether the options are complete for a command that does not use Kafka.
func lacksOnlyBrokers(err error) bool {
	mistakes, ok := errors.AsType[*options.MistakesError](err)
	return ok && !slices.ContainsFunc(mistakes.Mistakes, func(mistake error) bool {
		missing, ok := errors.AsType[*options.MissingError](mistake)
		return !ok || missing.Name != "bootstrap.servers"
	})
}

// runSetup is -setup.
func runSetup(ctx context.Context, s *settings.Settings, p daemon.Process) error {
	changed, err := setup.Run(ctx, s, setupOutput{p.Stdout})
	if err != nil {
		return err
	}
	if changed {
		fmt.Fprintln(p.Stdout, "The database is set up. To test it together with Kafka, replace -setup with -check.")
	} else {
		fmt.Fprintln(p.Stdout, "The database is already set up; nothing was changed.")
	}
	return nil
}

type setupOutput struct{ io.Writer }

func (o setupOutput) Changed(change provision.Change) { fmt.Fprintln(o, "done    ", change.Text) }
func (o setupOutput) Warning(text string)             { fmt.Fprintln(o, "warning ", text) }
func (o setupOutput) Note(text string)                { fmt.Fprintln(o, "note    ", text) }
