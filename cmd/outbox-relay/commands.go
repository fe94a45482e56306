package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/cmd/internal/daemon"
	"github.com/outbox-relay/outbox-relay/cmd/internal/options"
	"github.com/outbox-relay/outbox-relay/cmd/internal/web"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/check"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/relay"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/schema"
)

// checking are the options of the look before a start.
type checking struct {
	on     bool
	format string
}

func (c *checking) declare(g *options.Group) {
	g.Bool(&c.on, "check", false, "look whether a start would work, print what is missing, and exit with the code of such a start; nothing is changed")
	g.String(&c.format, "check.format", "text", "what check prints", options.OneOf("text", "json"))
}

// runCheck is -check.
func (s *settings) runCheck(ctx context.Context, p daemon.Process) error {
	config, err := s.complete(zerolog.Nop(), relay.NewMetrics(prometheus.NewRegistry(), s.relay.Replication.Slot))
	if err != nil {
		return daemon.Configuration(err)
	}
	report := check.Run(ctx, check.Config{Config: config, Kafka: s.kafka, Targets: s.targets()})
	write := report.Text
	if s.check.format == "json" {
		write = report.JSON
	}
	if err := write(p.Stdout); err != nil {
		return fmt.Errorf("print the report: %w", err)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if report.ExitCode != daemon.OK {
		return daemon.Reported(&daemon.ExitError{Code: report.ExitCode, Err: errors.New("the check found errors")})
	}
	return nil
}

// declareInformation declares the options that ask for something instead of running the relay.
func (s *settings) declareInformation(g *options.Group) {
	g.Info("print-ddl", "print the SQL of an outbox table (with -mode polling: what polling needs) or of a consumer's inbox, and exit", s.ddl, "plain", "partitioned", "sequence", "inbox")
	g.Info("healthcheck", "ask the relay that runs here for its /readyz, and exit with 0 or 1", func(ctx context.Context, _ *options.InfoError) (string, error) {
		return web.Ask(ctx, s.web, "/readyz")
	})
	g.Info("healthcheck.live", "the same with /livez", func(ctx context.Context, _ *options.InfoError) (string, error) {
		text, err := web.Ask(ctx, s.web, "/livez")
		if errors.Is(err, web.ErrPassword) {
			return "alive; the endpoint asks for a password", nil
		}
		return text, err
	})
}

func (s *settings) ddl(_ context.Context, asked *options.InfoError) (string, error) {
	if s.relay.Mode == polling.Polls && (asked.Value == "plain" || asked.Value == "partitioned") {
		return s.pollingDDL(asked.Value == "partitioned", asked.Mistakes)
	}
	return map[string]string{"plain": schema.DDL, "partitioned": schema.DDLPartitioned, "sequence": schema.DDLSequence, "inbox": schema.DDLInbox}[asked.Value], nil
}

// pollingDDL is what polling needs in the database, by the other options of the command line. Some may be missing.
func (s *settings) pollingDDL(partitioned bool, mistakes *options.MistakesError) (string, error) {
	if mistakes != nil && !mistakes.Missing() {
		return "", mistakes
	}
	setup := polling.Setup{
		Name: s.relay.Replication.Slot, Progress: s.polling.Progress, Position: s.polling.Position,
		Tables: strings.Split(s.relay.Replication.Tables.IncludeTables.String(), ","), Partitioned: partitioned,
	}
	if config, err := s.database.Connect(); err == nil && (s.database.URL != "" || s.database.User != "") {
		setup.Role = config.User
	}
	statements, err := setup.SQL()
	return strings.Join(statements, "\n\n"), daemon.Configuration(err)
}
