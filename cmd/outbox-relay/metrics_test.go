package main

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/process/buildinfo"
	"github.com/outbox-relay/outbox-relay/internal/settings"
	"github.com/outbox-relay/outbox-relay/test/harness/metricdoc"
)

func TestMetricsDocument(t *testing.T) {
	reg := buildinfo.Registry("outbox_relay", version)
	settings.RegisterAllMetrics(reg)
	metricdoc.Compare(t, reg, program, "outbox_relay_")
}
