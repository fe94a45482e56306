package lint_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"

	"github.com/outbox-relay/outbox-relay/test/deploy/lint"
)

const chartDir = root + "/deploy/helm/outbox-relay"

// kustomized are the objects of a folder, as kubectl apply -k makes them.
func kustomized(t *testing.T, folder string) []string {
	t.Helper()
	return kustomizedAt(t, filepath.Join(root, folder))
}

func kustomizedAt(t *testing.T, path string) []string {
	t.Helper()
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), path)
	if err != nil {
		t.Fatal(err)
	}
	text, err := built.AsYaml()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(string(text), "\n---\n")
}

// rendered are the objects of the chart with some values changed, as helm template prints them.
func rendered(t *testing.T, values map[string]any) []string {
	t.Helper()
	text, err := yaml.Marshal(values)
	if err != nil {
		t.Fatal(err)
	}
	objects, err := lint.Render(chartDir, "shop", text)
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// manifests are objects by what they are.
type manifests struct {
	deployment appsv1.Deployment
	cronJob    batchv1.CronJob
	job        batchv1.Job
	service    corev1.Service
	accounts   map[string]corev1.ServiceAccount
	budget     policyv1.PodDisruptionBudget
	policy     networkingv1.NetworkPolicy
	monitor    monitoringv1.ServiceMonitor
	rule       monitoringv1.PrometheusRule
	configs    map[string]corev1.ConfigMap
}

// decode reads each object strictly: a field that Kubernetes does not know is an error.
func decode(t *testing.T, objects []string) *manifests {
	t.Helper()
	m := &manifests{configs: map[string]corev1.ConfigMap{}, accounts: map[string]corev1.ServiceAccount{}}
	for _, text := range objects {
		var head struct{ Kind string }
		if err := yaml.Unmarshal([]byte(text), &head); err != nil {
			t.Fatal(err)
		}
		var config corev1.ConfigMap
		var account corev1.ServiceAccount
		object := map[string]any{
			"Job": &m.job, "Deployment": &m.deployment, "CronJob": &m.cronJob, "Service": &m.service, "ConfigMap": &config, "PodDisruptionBudget": &m.budget,
			"NetworkPolicy": &m.policy, "ServiceMonitor": &m.monitor, "PrometheusRule": &m.rule, "ServiceAccount": &account,
		}[head.Kind]
		if err := yaml.UnmarshalStrict([]byte(text), object); err != nil {
			t.Errorf("%s: %v", head.Kind, err)
		}
		m.configs[config.Name] = config
		if head.Kind == "ServiceAccount" {
			m.accounts[account.Name] = account
		}
	}
	return m
}

// TestManifests: the folders for kubectl apply -k, and everything that the Helm chart can make, are valid and fit together.
func TestManifests(t *testing.T) {
	t.Parallel()
	for name, objects := range map[string][]string{
		"kustomize": append(kustomized(t, "deploy/kubernetes"), kustomized(t, "deploy/kubernetes/monitoring")...),
		"helm": rendered(t, map[string]any{
			"pruner":           map[string]any{"enabled": true},
			"serviceMonitor":   map[string]any{"enabled": true, "labels": map[string]any{"release": "prometheus"}},
			"prometheusRule":   map[string]any{"enabled": true},
			"podAnnotations":   map[string]any{"example": "yes"},
			"imagePullSecrets": []any{map[string]any{"name": "registry"}},
			"nodeSelector":     map[string]any{"disk": "fast"},
			"tolerations":      []any{map[string]any{"key": "dedicated", "operator": "Exists"}},
			"relay":            map[string]any{"max.request.size": float64(10_485_760)}, // as YAML's numbers are read
		}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := decode(t, objects)
			m.checkSelectors(t)
			if len(m.rule.Spec.Groups) == 0 {
				t.Error("there are no alerts")
			}
			m.checkOptions(t, m.deployment.Spec.Template, "outbox.conf")
			m.checkOptions(t, m.cronJob.Spec.JobTemplate.Spec.Template, "outbox.conf")
			if options := m.configs["shop-outbox-relay"].Data["outbox.conf"]; name == "helm" && !strings.Contains(options, "max.request.size=10485760\n") {
				t.Errorf("the chart writes the options\n%s", options)
			}
		})
	}
}

// checkSelectors: what selects the relay's pods does, and does not select the pruner's.
func (m *manifests) checkSelectors(t *testing.T) {
	t.Helper()
	relay, pruner := m.deployment.Spec.Template.Labels, m.cronJob.Spec.JobTemplate.Spec.Template.Labels
	for name, selector := range map[string]map[string]string{
		"Deployment": m.deployment.Spec.Selector.MatchLabels, "Service": m.service.Spec.Selector, "PodDisruptionBudget": m.budget.Spec.Selector.MatchLabels,
	} {
		if !matches(selector, relay) || matches(selector, pruner) {
			t.Errorf("%s selects %v; the relay has %v, the pruner %v", name, selector, relay, pruner)
		}
	}
	if !matches(m.monitor.Spec.Selector.MatchLabels, m.service.Labels) || m.service.Labels[m.monitor.Spec.JobLabel] != "outbox-relay" {
		t.Error("the ServiceMonitor does not find the Service, or calls the job otherwise than the alerts do")
	}
}

func matches(selector, labels map[string]string) bool {
	for name, value := range selector {
		if labels[name] != value {
			return false
		}
	}
	return len(selector) > 0
}

// checkOptions: the program reads its options where they are mounted.
func (m *manifests) checkOptions(t *testing.T, pod corev1.PodTemplateSpec, file string) {
	t.Helper()
	path := "/etc/outbox-relay/" + file
	if !slices.Contains(pod.Spec.Containers[0].Args, "-config="+path) || m.file(t, pod, path) == "" {
		t.Errorf("nothing mounts %s and reads it", file)
	}
}
