// Command outbox-relay publishes the rows of an outbox table to Kafka, as
// Debezium's Outbox Event Router would, from PostgreSQL's WAL.
package main

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/command"
	"github.com/outbox-relay/outbox-relay/internal/process/buildinfo"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/process/webserver"
	"github.com/outbox-relay/outbox-relay/internal/service"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// version is stamped by the linker.
var version string

const program = settings.Program

func main() { daemon.Main(program, run) }

// run is the whole program but for its process.
func run(ctx context.Context, p daemon.Process) error {
	return command.Run(ctx, p, buildinfo.Version(version), serve)
}

// serve runs the relay with what only a process of its own can have: a port, systemd
// notifications, and control of the memory limit and GOMAXPROCS.
func serve(ctx context.Context, p daemon.Process, s *settings.Settings) error {
	daemon.LimitMemory(s.Relay.Limits.MaxMemory())
	var server *webserver.Server
	recent := new(logging.Recent)
	host := service.Host{
		Log:      logging.New(p.Stderr, s.Log, recent),
		Recent:   recent,
		Env:      p.Env,
		Registry: buildinfo.Registry(service.MetricNamespace, s.Version),
		Listen:   func() string { return server.Addr() },
	}
	built, err := service.New(s, host)
	if err != nil {
		return err
	}
	server = webserver.New(built.Web(), host.Registry)
	if err := server.Listen(ctx); err != nil {
		return daemon.Configuration(err)
	}
	settings.TellExposed(host.Log, s.Set.Effective())

	run := func(ctx context.Context) error { return daemon.Reported(built.Run(ctx)) }
	return server.Together(ctx, p.Env, run, daemon.FitProcessors)
}
