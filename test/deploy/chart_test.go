package deploy_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/test/harness/helm"
)

// CI runs this one render. The module in lint checks the objects in depth.
func TestChartRenders(t *testing.T) {
	t.Parallel()
	const values = `{setup: {enabled: true}, pruner: {enabled: true}, serviceMonitor: {enabled: true}, prometheusRule: {enabled: true}}`
	rendered := helm.Template(t, filepath.Join(root, "deploy/helm/outbox-relay"), values)
	var kinds []string
	for document := range strings.SplitSeq(rendered, "---\n") {
		var object struct{ Kind string }
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatalf("%v in\n%s", err, document)
		}
		kinds = append(kinds, object.Kind)
	}
	for _, kind := range []string{"Deployment", "Job", "CronJob", "Service", "ServiceMonitor", "PrometheusRule"} {
		if !slices.Contains(kinds, kind) {
			t.Errorf("no %s among %v", kind, kinds)
		}
	}
}
