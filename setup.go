package outboxrelay

import (
	"context"
	"errors"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/process/buildinfo"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/internal/setup"
	"github.com/outbox-relay/outbox-relay/internal/setup/provision"
)

// Setup creates what the database lacks for the relay and the pruner, like outbox-relay -setup: the roles,
// the outbox, the progress and pruner tables, the publication and the grants. It logs each change to
// [Config.Logger], and changes nothing in a database that is set up. [Config.Brokers] may be empty.
//
// adminURL is the connection string of an administrator. If it is empty, Setup uses [Config.DatabaseURL].
//
// Every replica of a service may call Setup at the same time, also while relays and pruners are running.
// An error that matches neither [ErrConfig] nor [ErrIntervention] may be transient, such as a lock timeout
// or a rejected login. Unlike the command, Setup does not take a rejected password for a wrong option.
//
// A database that was set up earlier usually still works after an error, so keep serving requests, and run the relay.
func Setup(ctx context.Context, config Config, adminURL string) error {
	values, err := config.values()
	if err != nil {
		return classify(daemon.Configuration(err))
	}
	parsed, err := settings.ForSetup(buildinfo.LibraryVersion(module), values, adminURL)
	if err != nil {
		return classify(daemon.Configuration(err))
	}
	_, err = setup.Run(ctx, parsed, setupLog{config.host().Log})
	if errors.As(err, new(*setup.RejectedLoginError)) {
		return err
	}
	return classify(err)
}

// setupLog logs what the binary prints.
type setupLog struct{ log zerolog.Logger }

func (l setupLog) Changed(change provision.Change) {
	l.log.Info().Str("change", change.Text).Msg("setup changed the database")
}

func (l setupLog) Warning(text string) {
	l.log.Warn().Str("warning", text).Msg("setup has a warning")
}

func (l setupLog) Note(text string) {
	l.log.Info().Str("note", text).Msg("setup has a note")
}
