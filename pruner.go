package outboxrelay

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/process/buildinfo"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/internal/service"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// Pruner deletes expired outbox rows once their delivery is proven, like the outbox-pruner binary.
// Create it with [NewPruner]. Every replica of a service may run one.
type Pruner struct {
	service *service.Pruner
}

// NewPruner validates the configuration and returns a pruner. It does not connect, and a pruner that is
// never run needs no cleanup. An error lists all invalid options, and matches [ErrConfig].
//
// Pass the relay's Config. [Config.Brokers] may be empty, because the pruner does not use Kafka.
func NewPruner(config Config) (*Pruner, error) {
	values, err := config.values()
	if err != nil {
		return nil, classify(daemon.Configuration(err))
	}
	parsed, err := settings.ForPruner(buildinfo.LibraryVersion(module), values)
	if err != nil {
		return nil, classify(daemon.Configuration(err))
	}
	host := config.host()
	host.Registry.MustRegister(buildinfo.LibraryGauge(prune.Namespace, parsed.Version))
	return &Pruner{service.NewPruner(parsed, host)}, nil
}

// Run prunes until ctx is done, and then returns nil. With the option once, it returns after one pass.
//
// Run retries through outages, and waits for a relay that has not started yet. It returns [ErrConfig] or
// [ErrIntervention] only before its first successful pass. After that, it logs failures and keeps retrying.
//
// Run can be called once, and leaves no goroutine behind. To run again, call [NewPruner] again.
func (p *Pruner) Run(ctx context.Context) error { return classify(p.service.Run(ctx)) }
