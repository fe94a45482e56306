package relay

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/health"
)

// NewMetrics registers the counters with the default limit on topics.
func NewMetrics(reg prometheus.Registerer, slot string) *health.Metrics {
	return health.NewMetrics(reg, slot, health.DefaultMaxTopics)
}
