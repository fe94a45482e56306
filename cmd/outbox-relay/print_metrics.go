package main

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/cmd/internal/metricdoc"
	"github.com/outbox-relay/outbox-relay/cmd/internal/options"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/health"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/heartbeat"
)

func declarePrintMetrics(g *options.Group) {
	metricdoc.Declare(g, "outbox_relay", registerAllMetrics)
}

func registerAllMetrics(registry prometheus.Registerer) {
	health.RegisterAll(registry)
	heartbeat.NewMetrics(registry, "")
}
