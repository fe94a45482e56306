package settings

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/setup/provision"
	"github.com/outbox-relay/outbox-relay/replication"
)

// SetUp prepares the database through the connection of Setup.URL, or the relay's own if that is nil, and reports
// whether it changed anything. It writes only to report, and any number of processes may call it at once.
// daemon.Code gives an error's exit code.
func (s *Settings) SetUp(ctx context.Context, report provision.Reporter) (changed bool, _ error) {
	config, err := s.Provision()
	if err != nil {
		return false, daemon.Configuration(err)
	}
	if s.Setup.URL != nil && s.Database.URL == "" && s.Database.User == "" {
		return false, daemon.Configuration(errors.New("-setup needs the relay's role; set -database.url or -database.user"))
	}
	if config.Relay, config.Pruner, err = s.Logins(); err != nil {
		return false, daemon.Configuration(err)
	}
	admin, err := s.Administrator()
	if err != nil {
		return false, daemon.Configuration(err)
	}
	changed, err = provision.Run(ctx, config, replication.Config{
		Connect:         func() (*pgx.ConnConfig, error) { return admin.Copy(), nil },
		ApplicationName: postgres.ApplicationName(Program + " -setup"),
	}, report)
	switch {
	case s.Setup.URL == nil && replication.Reason(err) == "auth":
		return changed, fmt.Errorf("%w; to create the role, set -setup.url to an administrator's connection string", err)
	case err != nil:
		return changed, setupError(err)
	case s.Setup.URL != nil && (s.Database.URL != "" || s.Database.Hostname != ""):
		s.tryLogin(ctx, report)
	}
	return changed, nil
}

// setupError has the exit code of the gravest error, because a retry cannot help while that one stands.
func setupError(err error) error {
	code := daemon.Code(err)
	for _, e := range daemon.Apart(err) {
		code = max(code, daemon.Code(e))
	}
	return &daemon.ExitError{Code: code, Err: fmt.Errorf("the setup is not complete:\n%w", err)}
}

// tryLogin only warns: the setup may run on a host from which the relay is not allowed to connect.
func (s *Settings) tryLogin(ctx context.Context, report provision.Reporter) {
	relay := s.Connection()
	conn, err := relay.Dial(ctx)
	if err == nil {
		err = replication.CloseSQL(conn)
	}
	if err != nil {
		report.Warning("the relay cannot log in from this host, and the setup changes neither pg_hba.conf nor an existing role's password: " + err.Error())
	}
}
