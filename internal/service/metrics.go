package service

import (
	"errors"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
)

// exportedMetrics are a relay's or a pruner's metrics on an application's registerer. They stay there after a
// failure, so that alerts see a relay that is not ready, until a successor replaces them.
type exportedMetrics struct {
	prometheus.Collector
	registerer prometheus.Registerer // nil if nothing is exported
	failed     atomic.Bool
}

// databaseLabel tells apart relays on different databases, which may use the same slot name.
func databaseLabel(database *postgres.Database) string {
	name := database.Name()
	return name[strings.Index(name, "@")+1:]
}

func (h *Host) exportMetrics(database *postgres.Database) (*exportedMetrics, error) {
	exported := &exportedMetrics{Collector: h.Registry}
	if h.Registerer == nil {
		return exported, nil
	}
	exported.registerer = prometheus.WrapRegistererWith(prometheus.Labels{"database": databaseLabel(database)}, h.Registerer)
	err := exported.registerer.Register(exported)
	if duplicate, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if earlier, ok := duplicate.ExistingCollector.(*exportedMetrics); ok && earlier.failed.CompareAndSwap(true, false) {
			earlier.remove()
			err = exported.registerer.Register(exported)
		}
	}
	return exported, err
}

func (e *exportedMetrics) remove() {
	if e.registerer != nil {
		e.registerer.Unregister(e)
	}
}
