package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/mattn/go-isatty"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prunerconfig"
)

// runCheck is -check.
func runCheck(ctx context.Context, p daemon.Process, s *prunerconfig.Settings) error {
	report := prune.Check(ctx, s.Build(prometheus.NewRegistry(), zerolog.Nop(), p.Stdout))
	write := report.Text
	if file, ok := p.Stdout.(*os.File); ok && isatty.IsTerminal(file.Fd()) {
		write = report.Terminal
	}
	if s.CheckFormat == "json" {
		write = report.JSON
	}
	if err := write(p.Stdout); err != nil {
		return fmt.Errorf("print the report: %w", err)
	}
	if report.ExitCode != daemon.OK {
		return daemon.Reported(&daemon.ExitError{Code: report.ExitCode, Err: errors.New("the check found errors")})
	}
	return nil
}
