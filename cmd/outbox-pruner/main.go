// Command outbox-pruner deletes old rows of outbox tables once they are proven to be relayed.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	_ "time/tzdata" // the container image has no time zone database

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/buildinfo"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/process/web"
	"github.com/outbox-relay/outbox-relay/internal/process/webserver"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prunerconfig"
)

// version is stamped by the linker.
var version string

const program = prunerconfig.Program

func main() { daemon.Main(program, run) }

// run is the whole program but for its process.
func run(ctx context.Context, p daemon.Process) error {
	set, s := prunerconfig.Declare(buildinfo.Version(version))
	err := set.Parse(p.Args, p.Env)
	var info *options.InfoError
	switch {
	case errors.As(err, &info):
		return info.Answer(ctx, p.Stdout)
	case err != nil:
		return daemon.Configuration(err)
	}
	if s.Check {
		return runCheck(ctx, p, s)
	}
	return serve(ctx, p, s)
}

// serve prunes until ctx is done, once, or until it cannot go on.
func serve(ctx context.Context, p daemon.Process, s *prunerconfig.Settings) error {
	log := logging.New(p.Stderr, s.Log)
	s.LogNotices(log)
	reg := buildinfo.Registry(prune.Namespace, s.Version)
	pruner := prune.New(s.Build(reg, log, p.Stdout))
	if s.Prune.Once {
		err := pruner.Run(ctx)
		if errors.Is(err, context.Canceled) { // a signal has ended it, whatever statement was under way
			err = fmt.Errorf("pass interrupted; only delivered rows were deleted: %w", context.Cause(ctx))
		}
		return finish(log, err)
	}
	s.Web.Ready, s.Web.Status, s.Web.Log = pruner.Ready, func(*http.Request) any { return pruner.Status() }, log
	s.Web.FrontPage = index(pruner)
	server := webserver.New(s.Web, reg)
	if err := server.Listen(ctx); err != nil {
		return daemon.Configuration(err)
	}
	line := log.Info().Str("version", s.Version).Str("database", s.Database.Name())
	web.DescribeListener(line, server.Addr()).Msg(program + " started")
	return finish(log, server.Together(ctx, p.Env, pruner.Run))
}

// finish tells an error with its exit code.
func finish(log zerolog.Logger, err error) error {
	if err == nil {
		return nil
	}
	log.Error().Err(err).Int("exit_code", daemon.Code(err)).Msg("pruner stopped")
	return daemon.Reported(err)
}
