package settings

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/heartbeat"
	"github.com/outbox-relay/outbox-relay/internal/engine/prunerwatch"
	"github.com/outbox-relay/outbox-relay/internal/process/metricdoc"
)

func declarePrintMetrics(g *options.Group) {
	metricdoc.Declare(g, "outbox_relay", RegisterAllMetrics)
}

func RegisterAllMetrics(registry prometheus.Registerer) {
	health.RegisterAll(registry)
	heartbeat.NewMetrics(registry, "")
	prunerwatch.New(prunerwatch.Config{}, registry)
}
