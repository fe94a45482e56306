package deploy_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/promtest"
)

type panel struct {
	Type        string
	Title       string
	Targets     []struct{ Expr string }
	FieldConfig struct {
		Defaults struct{ Mappings []valueMapping }
	}
}

type valueMapping struct {
	Type    string
	Options struct {
		Match  string
		Result struct{ Color string }
	}
}

func panels(t *testing.T) []panel {
	t.Helper()
	var dashboard struct{ Panels []panel }
	if err := json.Unmarshal([]byte(read(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	return dashboard.Panels
}

// plotted returns the union of the graphs' queries for a metric, or "" if no graph has one.
func plotted(t *testing.T, metric string) string {
	t.Helper()
	var found []string
	for _, p := range panels(t) {
		for _, target := range p.Targets {
			if p.Type == "timeseries" && strings.Contains(target.Expr, metric+"{") {
				found = append(found, variable.ReplaceAllString(strings.ReplaceAll(target.Expr, "$__rate_interval", "4m"), ".*"))
			}
		}
	}
	return strings.Join(found, " or ")
}

// requirePeak has promtool evaluate the graphs of a metric at minute 5. inputs has each series' values, one per minute.
func requirePeak(t *testing.T, metric string, inputs map[string]string, want int) {
	t.Helper()
	var series []string
	for name, values := range inputs {
		series = append(series, fmt.Sprintf(`{series: %q, values: %q}`, name, values))
	}
	text := fmt.Sprintf(`tests:
  - interval: 1m
    input_series: [%s]
    promql_expr_test: [{eval_time: 5m, expr: %q, exp_samples: [{labels: "{}", value: %d}]}]
`, strings.Join(series, ", "), "max("+plotted(t, metric)+")", want)
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	runIn(t, root, nil, promtest.Tool(t, "promtool"), "test", "rules", file)
}

// A counter first appears with the value 1 if it has a label, or if its event precedes the first scrape.
// increase() shows nothing for it.
func TestDashboardShowsTheFirstErrorOfEachKind(t *testing.T) {
	t.Parallel()
	for _, metric := range []string{
		"outbox_relay_dead_letters_total",
		"outbox_relay_deduplicated_events_total",
		"outbox_relay_heartbeat_action_failures_total",
		"outbox_relay_invalid_headers_total",
		"outbox_relay_kafka_aborts_total",
		"outbox_relay_kafka_fenced_total",
		"outbox_relay_lease_takeovers_total",
		"outbox_relay_producer_rebuilds_total",
		"outbox_relay_publish_failures_total",
		"outbox_relay_reconnects_total",
		"outbox_relay_rekeyed_events_total",
		"outbox_relay_schema_registry_requests_total",
		"outbox_relay_skipped_events_total",
		"outbox_relay_slot_recoveries_total",
		"outbox_relay_topic_failures_total",
		"outbox_relay_unexpanded_payloads_total",
		"outbox_relay_vanished_positions_total",
		"outbox_pruner_failures_total",
		"outbox_pruner_partitions_total",
		"outbox_pruner_proof_breaks_total",
	} {
		t.Run(metric, func(t *testing.T) {
			t.Parallel()
			requirePeak(t, metric, map[string]string{metric: "_ _ _ 1 1 1"}, 1)
		})
	}
}

func TestDashboardOmitsTheLagOfAStandby(t *testing.T) {
	t.Parallel()
	for _, metric := range []string{"outbox_relay_received_lag_bytes", "outbox_relay_confirmed_lag_bytes"} {
		requirePeak(t, metric, map[string]string{
			metric + `{instance="leader", slot="s"}`:  "7x5",
			metric + `{instance="standby", slot="s"}`: "1000+1000x5",
		}, 7)
	}
}

// The headroom is gigabytes, so on the same axis it would flatten the growth of the retained WAL.
func TestDashboardPlotsRetainedWALWithoutTheHeadroom(t *testing.T) {
	t.Parallel()
	if query := plotted(t, "outbox_relay_slot_safe_wal_bytes"); query != "" {
		t.Errorf("a graph plots %s", query)
	}
}

// Without a mapping, Grafana paints a tile that has no data in the color of its lowest threshold.
func TestDashboardHasNoColorForMissingData(t *testing.T) {
	t.Parallel()
	for _, p := range panels(t) {
		neutral := slices.ContainsFunc(p.FieldConfig.Defaults.Mappings, func(m valueMapping) bool {
			return m.Type == "special" && m.Options.Match == "null+nan" && m.Options.Result.Color == "transparent"
		})
		// Without data, no relay is ready, so that tile stays red.
		if want := p.Type == "stat" && p.Title != "Ready"; neutral != want {
			t.Errorf("panel %q has a neutral color for missing data: %t, want %t", p.Title, neutral, want)
		}
	}
}
