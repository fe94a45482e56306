package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prunerconfig"
)

// Pruner is a pruner inside an application. It runs once.
type Pruner struct {
	settings *prunerconfig.Settings
	host     Host
	pruner   *prune.Pruner
	started  atomic.Bool
}

// NewPruner builds a Pruner. It does not connect, and starts no goroutine.
func NewPruner(s *prunerconfig.Settings, host Host) *Pruner {
	return &Pruner{settings: s, host: host, pruner: prune.New(s.Build(host.Registry, host.Log, io.Discard))}
}

var errPrunerStarted = errors.New("the pruner has already been started; create a new one to run again")

// Run prunes until ctx is done or the pruner cannot continue.
func (p *Pruner) Run(ctx context.Context) error {
	if p.started.Swap(true) {
		return daemon.Configuration(errPrunerStarted)
	}
	exported, err := p.host.exportMetrics(&p.settings.Database)
	if err != nil {
		return daemon.Configuration(fmt.Errorf("register the pruner's metrics in %s: %w; if pruners of the same database "+
			"share a registerer, label each with prometheus.WrapRegistererWith", databaseLabel(&p.settings.Database), err))
	}
	p.settings.LogNotices(p.host.Log)
	p.host.Log.Info().Str("version", p.settings.Version).Str("database", p.settings.Database.Name()).Msg(prunerconfig.Program + " started")
	if err = p.pruner.Run(ctx); err == nil || ctx.Err() != nil {
		exported.remove()
		return nil
	}
	exported.failed.Store(true)
	p.host.Log.Error().Err(err).Int("exit_code", daemon.Code(err)).Msg("pruner stopped")
	return err
}
