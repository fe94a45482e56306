package settings

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/router"
)

// parseArgs parses a command line on top of the required options.
func parseArgs(args ...string) (*Settings, error) {
	set, s := Declare("test")
	required := []string{"-database.url=postgres://relay@db.invalid/shop", "-bootstrap.servers=kafka.invalid:9092"}
	return s, set.Parse(append(required, args...), nil)
}

func mustParseArgs(t *testing.T, args ...string) *Settings {
	t.Helper()
	s, err := parseArgs(args...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// connectorFlag returns a -config flag for a minimal connector with more properties.
func connectorFlag(t *testing.T, properties ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "connector.properties")
	lines := append([]string{
		"connector.class=io.debezium.connector.postgresql.PostgresConnector",
		"topic.prefix=shop",
		"table.include.list=public.outbox",
		"key.converter=StringConverter",
		"value.converter=StringConverter",
		"transforms=outbox",
		"transforms.outbox.type=io.debezium.transforms.outbox.EventRouter",
	}, properties...)
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return "-config=" + path
}

func TestDebeziumsSpellings(t *testing.T) {
	t.Parallel()
	s := mustParseArgs(t, "-snapshot.mode=initial", "-snapshot.mode=never", "-max.queue.size.in.bytes=64MiB")
	if s.Relay.Replication.Snapshot != start.NoData || s.Relay.Limits.Bytes != 64<<20 {
		t.Errorf("snapshot mode %s, %d bytes", s.Relay.Replication.Snapshot, s.Relay.Limits.Bytes)
	}
}

func TestRetryDelayLimitsBackoff(t *testing.T) {
	t.Parallel()
	config := mustParseArgs(t, "-errors.retry.delay.max.ms=50").Kafka
	if config.RetryBackoff.Milliseconds() != 50 || config.RetryBackoffMax.Milliseconds() != 50 {
		t.Errorf("backoff is %s to %s, want 50ms", config.RetryBackoff, config.RetryBackoffMax)
	}
}

func TestDebeziumCompatibilitySelectsHeaders(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]int{"3.1": 0, "3.3": 3, "3.6": 4} {
		if got := mustParseArgs(t, connectorFlag(t), "-debezium.compatibility="+version).Router.Context; len(got) != want {
			t.Errorf("%s: got headers %v, want %d", version, got, want)
		}
	}
}

func TestNullMessageFields(t *testing.T) {
	t.Parallel()
	for include, want := range map[string]string{"true": `{"a":1,"b":null}`, "false": `{"a":1}`} {
		s := mustParseArgs(t, "-value.converter=json", "-value.converter.schemas.enable=false", "-message.fields.null.include="+include)
		routes, err := router.New(s.Router)
		if err != nil {
			t.Fatal(err)
		}
		var record router.Record
		err = routes.RouteMessage([]byte(`{"id":"1","aggregatetype":"order","aggregateid":"k","payload":{"a":1,"b":null}}`), 0, &record)
		if err != nil || string(record.Value) != want {
			t.Errorf("%s: got %s, %v; want %s", include, record.Value, err, want)
		}
	}
}

func TestOTelOptionsOverrideVariables(t *testing.T) {
	t.Parallel()
	s := mustParseArgs(t, "-otel.exporter.otlp.endpoint=http://collector.invalid/", "-otel.exporter.otlp.headers=a=b",
		"-otel.signals=metrics", "-otel.metric.export.interval.ms=2000")
	env := s.otel.environment([]string{"OTEL_EXPORTER_OTLP_PROTOCOL=grpc"}, "v1")
	for _, want := range []string{
		"OTEL_EXPORTER_OTLP_METRICS_ENDPOINT=http://collector.invalid/v1/metrics",
		"OTEL_EXPORTER_OTLP_METRICS_PROTOCOL=http/json",
		"OTEL_EXPORTER_OTLP_METRICS_HEADERS=a=b",
		"OTEL_METRIC_EXPORT_INTERVAL=2000",
		"OTEL_TRACES_EXPORTER=none",
	} {
		if !slices.Contains(env, want) {
			t.Errorf("%q lacks %s", env, want)
		}
	}
}

func TestUnusableImportedHeartbeatsDoNotPreventStartup(t *testing.T) {
	t.Parallel()
	s := mustParseArgs(t, connectorFlag(t, "heartbeat.interval.ms=1000", "heartbeat.action.query=DELETE FROM outbox"), "-value.converter=bytearray")
	if h := s.heartbeat; h.service.Query != "" || h.service.Record != nil || len(h.ignored) != 2 {
		t.Errorf("query %q, record %v, warnings %v", h.service.Query, h.service.Record, h.ignored)
	}
}

func TestInvalidUsesOfReleasedOptions(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"need topic.prefix":       {"-heartbeat.interval.ms=1000"},
		"writes the outbox table": {"-heartbeat.interval.ms=1", "-table.include.list=app.events", "-heartbeat.action.query=UPDATE events SET a = 1"},
		"write a list as":         {`-transforms.after=DropHeaders(headers=a)`},
		"and an event number":     {"-skip.lsn=16/B374D848"},
		"only contain traces":     {"-otel.signals=logs"},
		"config.strict rejects":   {connectorFlag(t, "slot.nmae=x"), "-config.strict"},
	} {
		if _, err := parseArgs(args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", args, err, want)
		}
	}
}
