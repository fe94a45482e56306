package deploy_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/promtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// prometheus is a real one that scrapes a relay.
type prometheus struct {
	*procs.Proc
	addr string
}

// startPrometheus runs it with the configuration of the compose file, but for the interval and the targets' addresses.
func startPrometheus(t *testing.T, targets ...string) *prometheus {
	t.Helper()
	var config map[string]any
	if err := yaml.Unmarshal([]byte(read(t, "deploy/compose/prometheus.yml")), &config); err != nil {
		t.Fatal(err)
	}
	config["global"] = map[string]string{"scrape_interval": "500ms", "evaluation_interval": "500ms"}
	alerts, err := filepath.Abs(filepath.Join(root, alertsFile))
	if err != nil {
		t.Fatal(err)
	}
	config["rule_files"] = []string{alerts}
	text, err := yaml.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, []byte(strings.NewReplacer(targets...).Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &prometheus{addr: freeAddress(t)}
	p.Proc = proctest.StartProgram(t, procs.Config{
		Path: promtest.Tool(t, "prometheus"),
		Args: []string{"--config.file=" + file, "--storage.tsdb.path=" + filepath.Join(dir, "data"), "--web.listen-address=" + p.addr, "--log.level=warn"},
	})
	if _, err := procs.WaitStatus(wait.Context(t, time.Minute), p.addr, "/-/ready", 200); err != nil {
		t.Fatal(err)
	}
	return p
}

// ask evaluates an expression now and returns how many series come out.
func (p *prometheus) ask(ctx context.Context, expr string) (int, error) {
	status, body, err := procs.Get(ctx, p.addr, "/api/v1/query?query="+url.QueryEscape(expr))
	if err != nil {
		return 0, err
	}
	var answer struct {
		Error string
		Data  struct{ Result []any }
	}
	if err := json.Unmarshal(body, &answer); err != nil || status != 200 {
		return 0, fmt.Errorf("status %d: %s (%w)", status, answer.Error, err)
	}
	return len(answer.Data.Result), nil
}

// until waits for an expression to have a result.
func (p *prometheus) until(t *testing.T, expr string) {
	t.Helper()
	ctx := wait.Context(t, time.Minute)
	for {
		n, err := p.ask(ctx, expr)
		if n > 0 {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s has no result within a minute (%v)", expr, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// variable is a selector of the dashboard, such as $slot.
var variable = regexp.MustCompile(`\$[a-z]+`)

// queries are all expressions of the dashboard, wherever they stand in its JSON.
func queries(node any) []string {
	var all []string
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			all = append(all, queries(child)...)
		}
	case map[string]any:
		if expr, ok := node["expr"].(string); ok {
			all = append(all, variable.ReplaceAllString(strings.NewReplacer("$__rate_interval", "1m", "$__range", "1h").Replace(expr), ".*"))
		}
		for _, child := range node {
			all = append(all, queries(child)...)
		}
	}
	return all
}

// ownSeries finds the names of our series in a text.
var ownSeries = regexp.MustCompile(`\boutbox_(?:relay|pruner)_[a-z0-9_]+\b`)

// TestQueriesAnswer has a real Prometheus scrape a real relay and pruner, and puts every query of the dashboard to it. Only
// what a healthy relay does not have may come out empty. Prometheus' own tool has nothing to say against the names of
// the series.
func TestQueriesAnswer(t *testing.T) {
	t.Parallel()
	promtest.Tool(t, "prometheus")
	r := startRelay(t, "deploy_queries")
	r.publish(t)
	scrape := r.awaitSeries(t, "outbox_relay_slot_safe_wal_bytes")
	lint(t, promtest.Tool(t, "promtool"), scrape)
	pruner := startPruner(t, r)
	p := startPrometheus(t, "relay:9290", r.addr, "pruner:9291", pruner)
	p.until(t, `rate(outbox_relay_events_total[1m])`) // two scrapes
	p.until(t, `outbox_relay_slot_safe_wal_bytes`)
	p.until(t, `rate(outbox_pruner_rows_deleted_total[1m])`)
	if _, more, err := procs.Get(t.Context(), pruner, "/metrics"); err != nil {
		t.Error(err)
	} else {
		scrape = append(scrape, more...)
	}
	var dashboard any
	if err := json.Unmarshal([]byte(read(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, expr := range queries(dashboard) {
		n, err := p.ask(wait.Context(t, 10*time.Second), expr)
		if err != nil {
			t.Errorf("%v: %s", err, expr)
		}
		if n == 0 && !mayBeEmpty(string(scrape), expr) {
			t.Errorf("no result: %s", expr)
		}
	}
	if n, err := p.ask(wait.Context(t, 10*time.Second), `ALERTS{alertstate="firing",alertname!="OutboxRelaySlotCreated"}`); n != 0 || err != nil {
		t.Errorf("%d alerts fire for a healthy relay (%v)", n, err)
	}
	p.until(t, `ALERTS{alertname="OutboxRelaySlotCreated",alertstate="firing"}`) // it has just made its slot
}

// mayBeEmpty: nothing exports the series now, or there is a condition that a healthy one does not meet.
func mayBeEmpty(scrape, expr string) bool {
	for _, name := range ownSeries.FindAllString(expr, -1) {
		if !strings.Contains(scrape, "\n"+name) {
			return true
		}
	}
	for _, condition := range []string{">= 0", "changes(", "oldest_row"} {
		if strings.Contains(expr, condition) {
			return true
		}
	}
	return false
}

// TestSeriesAreDocumented: alerts and dashboard ask for series that docs/metrics.md has, which is compared with the
// programs elsewhere; and the dashboard shows all of them, so that no counter of trouble is overlooked.
func TestSeriesAreDocumented(t *testing.T) {
	t.Parallel()
	documented := ownSeries.FindAllString(read(t, "docs/metrics.md"), -1)
	shown := ownSeries.FindAllString(read(t, dashboardFile), -1)
	for _, name := range append(ownSeries.FindAllString(read(t, alertsFile), -1), shown...) {
		if !slices.Contains(documented, strings.TrimSuffix(name, "_bucket")) {
			t.Errorf("%s is asked for, and not exported", name)
		}
	}
	for _, name := range documented {
		if !slices.Contains(shown, name) && !slices.Contains(shown, name+"_bucket") {
			t.Errorf("%s is not on the dashboard", name)
		}
	}
}

func TestDashboardTellsDeploymentsApart(t *testing.T) {
	t.Parallel()
	var dashboard any
	if err := json.Unmarshal([]byte(read(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	const labels = "cluster, namespace, job, service, database"
	selector := strings.ReplaceAll(labels, ",", `=~".*",`) + `=~".*"`
	aggregation := regexp.MustCompile(`\b(sum|min|max|avg|count) ?(by )?\(`)
	for _, expr := range queries(dashboard) {
		if strings.Count(expr, "{"+selector) != len(ownSeries.FindAllString(expr, -1)) {
			t.Errorf("a series ignores the selected deployment: %s", expr)
		}
		if strings.Count(expr, " by ("+labels) != len(aggregation.FindAllString(expr, -1)) {
			t.Errorf("an aggregation mixes deployments: %s", expr)
		}
	}
}
