package main

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/cmd/internal/buildinfo"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/metricdoc"
)

func TestMetricsDocument(t *testing.T) {
	reg := buildinfo.Registry(prune.Namespace, version)
	prune.NewMetrics(reg)
	metricdoc.Compare(t, reg, program, prune.Namespace+"_")
}
