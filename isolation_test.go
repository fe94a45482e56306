package outboxrelay_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/IBM/sarama"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rcrowley/go-metrics"
	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/embedded"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// These packages register handlers on http.DefaultServeMux when they are imported, or talk to systemd.
func TestImportsHaveNoSideEffects(t *testing.T) {
	t.Parallel()
	output, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, unwanted := range []string{"net/http/pprof", "golang.org/x/net/trace", "/internal/process/systemd", "\ntesting"} {
		if strings.Contains(string(output), unwanted+"\n") {
			t.Errorf("the library imports %s", unwanted)
		}
	}
	if metrics.UseNilMetrics {
		t.Error("go-metrics is disabled for the whole process")
	}
}

func processState(t *testing.T) string {
	t.Helper()
	families, err := prometheus.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d %d %d %d %p %v %q", runtime.GOMAXPROCS(0), debug.SetMemoryLimit(-1), len(families),
		len(metrics.DefaultRegistry.GetAll()), sarama.Logger, zerolog.GlobalLevel(), zerolog.TimeFieldFormat)
}

// The servers stay up, so a connection that the relay keeps open shows as a goroutine.
func TestRunLeavesNothingBehind(t *testing.T) {
	var exports atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/") {
			exports.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"id": 1}`)
	}))
	defer server.Close()
	s := setUpShop(t, pgtest.NewDB(t),
		"value.converter", "avro", "value.converter.schema.registry.url", server.URL,
		"otel.exporter.otlp.endpoint", server.URL,
		"topic.prefix", "shop", "heartbeat.interval.ms", "10", "heartbeat.action.query", "SELECT 1", "topic.creation.enable", "true")
	state, running := processState(t), goleak.IgnoreCurrent()

	leader := embedded.Start(t, s.config).AwaitReady(t)
	standby := embedded.Start(t, s.config)
	awaitProbe(t, standby, "/availablez", http.StatusOK, "ok")
	s.write(t, "1")
	s.requireKeys(t, "1")
	if during := processState(t); during != state {
		t.Errorf("the process's state changed from %s to %s", state, during)
	}
	for _, relay := range []*embedded.Relay{standby, leader} {
		if err := relay.Stop(t); err != nil {
			t.Fatal(err)
		}
	}
	if exports.Load() == 0 {
		t.Error("nothing was exported")
	}
	goleak.VerifyNone(t, running)
}
