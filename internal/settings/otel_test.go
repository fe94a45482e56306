package settings

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
)

// exportedResource returns the resource attributes that a collector receives from a new relay.
func exportedResource(t *testing.T, env ...string) map[string]string {
	t.Helper()
	var request struct {
		ResourceMetrics [1]struct {
			Resource struct {
				Attributes []struct {
					Key   string
					Value struct{ StringValue string }
				}
			}
		}
	}
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			t.Error(err)
		}
	}))
	_, exporter := parsed(t, "-otel.exporter.otlp.endpoint", collector.URL).NewExporters(env, prometheus.NewRegistry(), zerolog.Nop())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	exporter.Run(ctx)
	collector.Close()
	attributes := map[string]string{}
	for _, attribute := range request.ResourceMetrics[0].Resource.Attributes {
		attributes[attribute.Key] = attribute.Value.StringValue
	}
	return attributes
}

func TestOTLPResourceIdentifiesEachRelay(t *testing.T) {
	t.Parallel()
	const instance = "service.instance.id"
	leader, standby := exportedResource(t), exportedResource(t)
	if leader[instance] == "" || leader[instance] == standby[instance] {
		t.Errorf("two relays on one host have the instance ids %q and %q", leader[instance], standby[instance])
	}
	for name, want := range map[string]string{"telemetry.sdk.name": "outbox-relay", "telemetry.sdk.language": "go", "telemetry.sdk.version": "test"} {
		if leader[name] != want {
			t.Errorf("%s is %q, want %q", name, leader[name], want)
		}
	}
	if got := exportedResource(t, "OTEL_RESOURCE_ATTRIBUTES=service.instance.id=pod-1")[instance]; got != "pod-1" {
		t.Errorf("the configured instance id became %q", got)
	}
}
