// Package service assembles a relay with its status page, heartbeats and exporters, and an embedded pruner.
// It has no process-wide effects. Package outboxrelay is its public face.
package service

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/engine/relay"
	"github.com/outbox-relay/outbox-relay/internal/engine/statuspage"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/process/web"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// MetricNamespace is the prefix of all metrics.
const MetricNamespace = "outbox_relay"

// Host is what the binary or the embedding application provides.
type Host struct {
	Log    zerolog.Logger
	Recent *logging.Recent // the warnings and errors of Log
	Env    []string        // for the OTEL_* variables

	Registry   *prometheus.Registry  // receives the relay's metrics; only this relay uses it
	Registerer prometheus.Registerer // exports Registry while the relay runs; may be nil

	Listen func() string // returns the address of the HTTP endpoint, for the log; may be nil
}

// Service is one relay. It runs once.
type Service struct {
	settings *settings.Settings
	host     Host
	relay    *relay.Relay
	producer *kafka.Producer
	page     *statuspage.Page
	tasks    []func(context.Context) // run until the relay has stopped
	handler  func() http.Handler
	started  atomic.Bool
}

// New builds a Service. It does not connect, and starts no goroutine.
func New(s *settings.Settings, host Host) (*Service, error) {
	tracer, metricExporter := s.NewExporters(host.Env, host.Registry, host.Log)
	producer, engine, err := s.Build(host.Registry, host.Log, tracer)
	if err != nil {
		return nil, daemon.Configuration(err)
	}
	heartbeats, err := s.NewHeartbeatService(engine, host.Registry, host.Log)
	if err != nil {
		return nil, daemon.Configuration(err)
	}
	page := statuspage.New(statuspage.Config{
		Status:   engine.Status,
		Log:      host.Recent,
		Version:  s.Version,
		PProf:    s.Web.PProf && host.Listen != nil,
		Slot:     s.Relay.Replication.Slot,
		Database: s.Database.Name(),
		Brokers:  s.Kafka.BootstrapServers,
		Options:  s.Set.Effective(),

		TakeMaxDelay:    engine.TakeMaxDelay,
		DeadLetterTopic: s.Kafka.DeadLetters.Topic,
	})
	pruner := s.NewPrunerWatcher(host.Registry, host.Log)
	service := &Service{
		settings: s,
		host:     host,
		relay:    engine,
		producer: producer,
		page:     page,
		tasks:    []func(context.Context){page.Run, tracer.Run, metricExporter.Run, heartbeats.Run, pruner.Run},
	}
	service.handler = sync.OnceValue(service.newHandler)
	return service, nil
}

var errStarted = errors.New("the relay has already been started; create a new one to run again")

// Run relays events until ctx is done or the relay cannot continue. An error is a *daemon.ExitError.
func (s *Service) Run(ctx context.Context) error {
	if s.started.Swap(true) {
		return daemon.Configuration(errStarted)
	}
	exported, err := s.host.exportMetrics(&s.settings.Database)
	if err != nil {
		return daemon.Configuration(fmt.Errorf("register the metrics of slot %q in %s: %w; "+
			"if relays with the same database and slot.name share a registerer, label each with prometheus.WrapRegistererWith",
			s.settings.Relay.Replication.Slot, databaseLabel(&s.settings.Database), err))
	}
	s.logStart()
	if err = s.run(ctx); err == nil {
		exported.remove()
		return nil
	}
	exported.failed.Store(true)
	code := relay.ExitCode(err)
	s.host.Log.Error().Err(err).Int("exit_code", code).Msg("relay stopped")
	return &daemon.ExitError{Code: code, Err: err}
}

func (s *Service) run(ctx context.Context) error {
	defer s.producer.Close() //nolint:errcheck // everything sent was acknowledged or will be sent again
	var tasks sync.WaitGroup
	defer tasks.Wait()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	for _, task := range s.tasks {
		tasks.Go(func() { task(running) })
	}
	return s.relay.Run(ctx)
}

func (s *Service) logStart() {
	s.settings.Set.LogWarnings(s.host.Log)
	source := &s.settings.Relay.Replication
	line := s.host.Log.Info().Str("version", s.settings.Version).Str("database", s.settings.Database.Name()).
		Str("slot", source.Slot).Str("publication", source.Publication).Stringer("tables", source.Tables).
		Strs("brokers", s.settings.Kafka.BootstrapServers)
	if s.host.Listen != nil {
		line = web.DescribeListener(line, s.host.Listen())
	}
	line.Msg("outbox-relay started")
}

// Ready returns nil while events would flow.
func (s *Service) Ready() error { return s.relay.Ready() }

// Web returns the configuration of the HTTP endpoint, with its routes.
func (s *Service) Web() web.Config {
	config := s.settings.Web
	config.Ready, config.Available = s.relay.Ready, s.relay.Available
	config.Status, config.StatusEvents, config.FrontPage = s.page.Status, s.page.ServeEvents, s.page
	config.Log = s.host.Log
	return config
}
