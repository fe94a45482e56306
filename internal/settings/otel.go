package settings

import (
	"errors"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/engine/otlp"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
)

// otelSettings override the standard OTEL_* variables.
type otelSettings struct {
	endpoint string
	headers  string
	signals  []string
	interval time.Duration
}

var otelSignals = []string{"traces", "metrics"}

func (o *otelSettings) declare(g *options.Group) {
	g.String(&o.endpoint, "otel.exporter.otlp.endpoint", "", "`URL` of an OTLP/HTTP collector; overrides OTEL_EXPORTER_OTLP_ENDPOINT",
		options.Address(), options.Check(checkOTLPEndpoint))
	g.String(&o.headers, "otel.exporter.otlp.headers", "", "comma-separated `name=value` request headers; overrides OTEL_EXPORTER_OTLP_HEADERS",
		options.Sensitive())
	g.List(&o.signals, "otel.signals", otelSignals, "`signals` to export to the collector", options.Check(checkOTLPSignals))
	g.Duration(&o.interval, "otel.metric.export.interval.ms", 0, "interval between metric exports; if unset, OTEL_METRIC_EXPORT_INTERVAL or one minute",
		options.AtLeast(time.Duration(0)))
}

func checkOTLPEndpoint(endpoint string) error {
	if endpoint != "" && !otlp.ValidEndpoint(endpoint) {
		return errors.New("is not a URL such as http://collector:4318")
	}
	return nil
}

func checkOTLPSignals(signals []string) error {
	for _, signal := range signals {
		if !slices.Contains(otelSignals, signal) {
			return errors.New("may only contain traces and metrics")
		}
	}
	return nil
}

// NewExporters only warns about invalid variables, because they are often set for many programs at once.
func (s *Settings) NewExporters(env []string, metrics prometheus.Gatherer, log zerolog.Logger) (*otlp.Tracer, *otlp.MetricExporter) {
	slot := s.Relay.Replication.Slot
	env = s.otel.environment(env, s.Version)
	tracer, err := otlp.FromEnv(env, slot, log)
	if err != nil {
		log.Warn().Err(err).Msg("OTLP span export disabled")
	}
	exporter, err := otlp.MetricsFromEnv(env, metrics, log)
	if err != nil {
		log.Warn().Err(err).Msg("OTLP metric export disabled")
	}
	return tracer, exporter
}

// environment returns env with the options and the default resource attributes applied.
func (o *otelSettings) environment(env []string, version string) []string {
	env = append(slices.Clone(env), resourceAttributes(env, version))
	if o.interval > 0 {
		env = append(env, "OTEL_METRIC_EXPORT_INTERVAL="+strconv.FormatInt(o.interval.Milliseconds(), 10))
	}
	for _, signal := range otelSignals {
		prefix := "OTEL_EXPORTER_OTLP_" + strings.ToUpper(signal)
		if o.endpoint != "" {
			env = append(env, prefix+"_ENDPOINT="+strings.TrimSuffix(o.endpoint, "/")+"/v1/"+signal, prefix+"_PROTOCOL=http/json")
		}
		if o.headers != "" {
			env = append(env, prefix+"_HEADERS="+o.headers)
		}
		if !slices.Contains(o.signals, signal) {
			env = append(env, "OTEL_"+strings.ToUpper(signal)+"_EXPORTER=none")
		}
	}
	return env
}

// resourceAttributes puts the user's attributes last, so that they win.
func resourceAttributes(env []string, version string) string {
	const assignment = "OTEL_RESOURCE_ATTRIBUTES="
	attributes := []string{
		"service.version=" + url.PathEscape(version),
		// Prometheus derives the label instance from this. Without it, a leader and its standby would share their series.
		"service.instance.id=" + outbox.NewID(),
		// The name "opentelemetry" is reserved for the official SDK.
		"telemetry.sdk.name=" + Program,
		"telemetry.sdk.language=go",
		"telemetry.sdk.version=" + url.PathEscape(version),
	}
	if host, err := os.Hostname(); err == nil {
		attributes = append(attributes, "host.name="+url.PathEscape(host))
	}
	for _, entry := range env {
		if value, found := strings.CutPrefix(entry, assignment); found {
			attributes = append(attributes, value)
		}
	}
	return assignment + strings.Join(attributes, ",")
}
