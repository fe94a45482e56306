package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/internal/setup/check"
)

// runCheck is -check.
func runCheck(ctx context.Context, s *settings.Settings, p daemon.Process) error {
	config, err := s.CompleteForCommand()
	if err != nil {
		return daemon.Configuration(err)
	}
	report := check.Run(ctx, check.Config{
		Config:        config,
		Kafka:         s.Kafka,
		Targets:       s.Targets(),
		RowRetention:  rowRetention(s),
		NameWarnings:  s.Set.Warnings(),
		RouterOptions: s.Router,
		CommandLine:   commandLine(s, p.Args),
		DefaultTables: s.TablesAreDefault(),
		HasSetupURL:   s.Setup.URL != nil,
	})
	write := report.Text
	if file, ok := p.Stdout.(*os.File); ok && isatty.IsTerminal(file.Fd()) {
		write = report.Terminal
	}
	if s.Check.Format == "json" {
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

// commandLine returns the options that were given as flags, except those of -check itself.
func commandLine(s *settings.Settings, args []string) (given []check.Option) {
	for _, o := range s.Set.Effective() {
		if o.Source.Kind != options.Flag || o.Name == "check" || o.Name == "check.format" {
			continue
		}
		if o.Name == "config" { // the only option that accumulates
			o.Value = strings.Join(s.Set.ConfigFlags(args), ",")
		}
		given = append(given, check.Option{Name: o.Name, Value: o.Value, Secret: o.Hidden})
	}
	return given
}

// rowRetention is the retention that the relay's files give the pruner, or else the pruner's default.
func rowRetention(s *settings.Settings) time.Duration {
	pruner, _ := s.Pruner() // a mistake in its options is the pruner's to report, and leaves the other values set
	return pruner.Prune.Retention
}
