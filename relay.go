package outboxrelay

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/process/buildinfo"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/service"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

const module = "github.com/outbox-relay/outbox-relay"

// Config configures [Setup], a [Relay] and a [Pruner]. One Config serves all three.
type Config struct {
	// DatabaseURL is the option database.url: a libpq connection string or URL.
	DatabaseURL string

	// Brokers is the option bootstrap.servers: Kafka's addresses, as host:port.
	Brokers []string

	// Options are further options of the relay and the pruner, by the names that they have in a shared
	// configuration file, such as "slot.name", "retention" and "pruner.interval". The option "config" reads
	// such a file. OUTBOX_RELAY_*, OUTBOX_PRUNER_* and OTEL_* variables are not read. The binaries' commands
	// and their web.* and log.* options are not available.
	Options map[string]string

	// Logger receives the log. The default is [slog.Default].
	Logger *slog.Logger

	// Registerer, if set, exports the relay's metrics from the start of [Relay.Run], with an
	// additional label "database". Relays can share it if their database or slot.name differs.
	// A graceful shutdown removes the metrics. After an error they remain, and report that the
	// relay is not ready, until a new relay replaces them. The same applies to a pruner's metrics,
	// except that pruners can share it only if their databases differ.
	Registerer prometheus.Registerer
}

// Relay publishes the events of one outbox. Create it with [New]. Its methods are safe for
// concurrent use, and a process can run several relays.
type Relay struct {
	service *service.Service
}

// New validates the configuration and returns a relay. It does not connect, and a relay that is
// never run needs no cleanup. An error lists all invalid options, and matches [ErrConfig].
func New(config Config) (*Relay, error) {
	built, err := config.build()
	if err != nil {
		return nil, classify(daemon.Configuration(err))
	}
	return &Relay{built}, nil
}

func (c *Config) build() (*service.Service, error) {
	values, err := c.values()
	if err != nil {
		return nil, err
	}
	parsed, err := settings.ForLibrary(buildinfo.LibraryVersion(module), values)
	if err != nil {
		return nil, err
	}
	host := c.host()
	slot := prometheus.Labels{"slot": parsed.Relay.Replication.Slot}
	prometheus.WrapRegistererWith(slot, host.Registry).MustRegister(buildinfo.LibraryGauge(service.MetricNamespace, parsed.Version))
	return service.New(parsed, host)
}

func (c *Config) host() service.Host {
	host := service.Host{Recent: new(logging.Recent), Registry: prometheus.NewRegistry(), Registerer: c.Registerer}
	host.Log = logging.ToSlog(cmp.Or(c.Logger, slog.Default()).Handler(), host.Recent)
	return host
}

// values merges the fields into the options.
func (c *Config) values() (map[string]string, error) {
	values := map[string]string{"database.url": c.DatabaseURL, "bootstrap.servers": strings.Join(c.Brokers, ",")}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	for name := range values {
		if _, twice := c.Options[name]; twice {
			return nil, fmt.Errorf("%s is set both in Config.Options and by its own field; remove one", name)
		}
	}
	maps.Copy(values, c.Options)
	return values, nil
}

// Run relays events until ctx is done. It then waits up to shutdown.timeout for Kafka's
// acknowledgements, and returns nil after a graceful shutdown. With snapshot.mode initial_only, it
// also returns nil after the snapshot.
//
// Run retries through outages of PostgreSQL and Kafka, and stands by while another relay leads.
// If it returns an error, nothing is relayed any more. An error that matches none of [ErrConfig],
// [ErrIntervention] and [ErrUnconfirmed] may be transient, like the binary's exit code 1.
//
// Run can be called once, and leaves no goroutine behind. To run again, call [New] again.
func (r *Relay) Run(ctx context.Context) error { return classify(r.service.Run(ctx)) }

// Ready returns nil while new events would reach Kafka through this relay, and otherwise the
// reasons. It does not block. A standby is not ready, so do not make the readiness of a
// replicated service depend on it.
func (r *Relay) Ready() error { return r.service.Ready() }

// Handler serves the status page at /, and /status, /status/events, /metrics, /livez, /readyz and
// /availablez. It has no authentication. Use [http.StripPrefix] to serve it under a prefix.
func (r *Relay) Handler() http.Handler { return r.service.Handler() }
