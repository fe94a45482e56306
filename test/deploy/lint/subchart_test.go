package lint_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"helm.sh/helm/v4/pkg/engine"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/validation"
)

// renderFiles returns the output of each template by its path. Like helm install, it tolerates missing keys.
func renderFiles(t *testing.T, dir, valuesFile string) map[string]string {
	t.Helper()
	chart, err := loader.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	values, err := common.ReadValues([]byte(valuesFile))
	if err != nil {
		t.Fatal(err)
	}
	if err := chartutil.ProcessDependencies(chart, values); err != nil {
		t.Fatal(err)
	}
	all, err := util.ToRenderValues(chart, values, common.ReleaseOptions{Name: "shop", Namespace: "shop", IsInstall: true}, nil)
	if err != nil {
		t.Fatalf("%s: %v", valuesFile, err)
	}
	files, err := engine.Render(chart, all)
	if err != nil {
		t.Fatalf("%s: %v", valuesFile, err)
	}
	return files
}

// objectsUnder returns the objects of the templates whose paths have a prefix, in a fixed order.
func objectsUnder(files map[string]string, prefix string) (objects []string) {
	for path, text := range files {
		if strings.HasPrefix(path, prefix) && strings.HasSuffix(path, ".yaml") && strings.TrimSpace(text) != "" {
			objects = append(objects, strings.Split(text, "\n---\n")...)
		}
	}
	slices.Sort(objects)
	return objects
}

// writeParent writes a chart that contains the chart child under each name. A name other than the child's is an alias.
func writeParent(t *testing.T, name, child string, names ...string) string {
	t.Helper()
	dir, childName := filepath.Join(t.TempDir(), name), filepath.Base(child)
	if err := os.CopyFS(filepath.Join(dir, "charts", childName), os.DirFS(child)); err != nil {
		t.Fatal(err)
	}
	metadata := fmt.Sprintf("apiVersion: v2\nname: %s\nversion: 0.0.0-dev\ndependencies:\n", name)
	for _, alias := range names {
		metadata += fmt.Sprintf("- {name: %s, version: '>=0.0.0-0', alias: %s, condition: %[2]s.enabled}\n", childName, alias)
	}
	if err := os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(metadata), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

const allObjects = "{setup: {enabled: true}, pruner: {enabled: true}, serviceAccount: {create: true}, serviceMonitor: {enabled: true}, prometheusRule: {enabled: true}}"

// An installation must keep its names and its selectors, which Kubernetes does not allow to change.
func TestOneRelayInAParentChartKeepsItsObjects(t *testing.T) {
	t.Parallel()
	want := objectsUnder(renderFiles(t, chartDir, allObjects), "")
	for _, test := range []struct {
		kept   string
		beside []string
		values string
	}{
		{kept: "orders"},
		{kept: "orders", beside: []string{"billing"}, values: "billing: {enabled: false}"},
		{kept: "outbox-relay", beside: []string{"billing", "shipping"}},
	} {
		parent := writeParent(t, "parent", chartDir, append(test.beside, test.kept)...)
		files := renderFiles(t, parent, test.kept+": "+allObjects+"\n"+test.values)
		if got := objectsUnder(files, "parent/charts/"+test.kept+"/"); !slices.Equal(got, want) {
			t.Errorf("%s beside %v has other objects than the chart alone:\n%s", test.kept, test.beside, got)
		}
	}
}

func TestSeveralRelaysInAParentChartAreSeparate(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a", 60)
	service := writeParent(t, "service", chartDir, "outbox-relay")
	for _, test := range []struct {
		child  string
		names  []string
		values string
	}{
		{chartDir, []string{"orders", "billing"}, allObjects},
		{chartDir, []string{"outbox-relay", "Billing_EU", long + "1", long + "2"}, allObjects},
		{service, []string{"orders", "billing"}, "{outbox-relay: " + allObjects + "}"},
	} {
		var values string
		for _, name := range test.names {
			values += name + ": " + test.values + "\n"
		}
		files := renderFiles(t, writeParent(t, "parent", test.child, test.names...), values)
		var relays []*manifests
		for _, name := range test.names {
			relays = append(relays, decode(t, objectsUnder(files, "parent/charts/"+name+"/")))
		}
		var taken []string
		for _, m := range relays {
			for _, name := range []string{m.deployment.Name, m.cronJob.Name, m.job.Name} {
				if problems := validation.IsDNS1123Label(name); len(problems) > 0 || slices.Contains(taken, name) {
					t.Errorf("%v: the name %s is taken or invalid %v", test.names, name, problems)
				}
				taken = append(taken, name)
			}
			checkSelectors(t, m, relays)
		}
	}
}

// checkSelectors requires the objects of one relay to have its name, and to select it and no other.
func checkSelectors(t *testing.T, m *manifests, all []*manifests) {
	t.Helper()
	name, pod := m.deployment.Name, m.deployment.Spec.Template
	for _, other := range []string{m.service.Name, m.budget.Name, m.monitor.Name, m.rule.Name, m.configs[name].Name, m.accounts[name].Name} {
		if other != name {
			t.Errorf("an object of %s is named %q", name, other)
		}
	}
	for label, value := range pod.Labels {
		if problems := content.IsLabelValue(value); len(problems) > 0 {
			t.Errorf("%s: label %s: %v", name, label, problems)
		}
	}
	if job := m.service.Labels[m.monitor.Spec.JobLabel]; job != "outbox-relay" {
		t.Errorf("%s is scraped as the job %q, which the alerts do not know", name, job)
	}
	for _, other := range all {
		pods := other.deployment.Spec.Template.Labels
		for kind, selects := range map[string]bool{
			"Deployment":          matches(m.deployment.Spec.Selector.MatchLabels, pods),
			"Service":             matches(m.service.Spec.Selector, pods),
			"PodDisruptionBudget": matches(m.budget.Spec.Selector.MatchLabels, pods),
			"spread constraint":   matches(pod.Spec.TopologySpreadConstraints[0].LabelSelector.MatchLabels, pods),
			"ServiceMonitor":      matches(m.monitor.Spec.Selector.MatchLabels, other.service.Labels),
		} {
			if selects != (other == m) {
				t.Errorf("the %s of %s selects %s: %t", kind, name, other.deployment.Name, selects)
			}
		}
	}
}

// Helm 4.2 drops null from the values.yaml of a parent chart.
func TestDefaultsCanBeRemovedWithoutNull(t *testing.T) {
	t.Parallel()
	m := renderValues(t, allPods+`
podSecurityContext: {runAsUser: "", runAsGroup: "", fsGroup: ""}
relay: {database.password.file: ""}
`)
	for _, pod := range m.pods() {
		if c := pod.Spec.SecurityContext; c.RunAsUser != nil || c.RunAsGroup != nil || c.FSGroup != nil || !*c.RunAsNonRoot {
			t.Errorf("%s has the security context %v", pod.Spec.Containers[0].Name, c)
		}
		if config := m.file(t, pod, configPath); strings.Contains(config, "database-password") {
			t.Errorf("%s has the options\n%s", pod.Spec.Containers[0].Name, config)
		}
	}
}
