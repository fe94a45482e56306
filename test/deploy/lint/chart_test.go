package lint_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

func renderValues(t *testing.T, text string) *manifests {
	t.Helper()
	var values map[string]any
	if err := yaml.Unmarshal([]byte(text), &values); err != nil {
		t.Fatal(err)
	}
	return decode(t, rendered(t, values))
}

// A standby is ready too. The arithmetic is that of Kubernetes' disruption controller.
func TestOneRelayAtATimeCanBeEvicted(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]*manifests{
		"helm":      renderValues(t, "replicas: 2"),
		"kustomize": decode(t, kustomized(t, "deploy/kubernetes")),
	} {
		for replicas := 1; replicas <= 3; replicas++ {
			healthy := replicas
			unavailable, err := intstr.GetScaledValueFromIntOrPercent(m.budget.Spec.MaxUnavailable, replicas, true)
			if allowed := healthy - (replicas - unavailable); err != nil || allowed != 1 {
				t.Errorf("%s, %d replicas: %d disruptions are allowed (%v)", name, replicas, allowed, err)
			}
		}
	}
}

func TestChartSetsServiceAccountAndEnvironment(t *testing.T) {
	t.Parallel()
	const env = "env: [{name: AWS_REGION, value: eu-west-1}]"
	for account, want := range map[string]struct{ used, created, role string }{
		"{}":                                     {"default", "", ""},
		"{name: mine}":                           {"mine", "", ""},
		"{create: true, annotations: {role: a}}": {"shop-outbox-relay", "shop-outbox-relay", "a"},
	} {
		m := renderValues(t, "{serviceAccount: "+account+", "+env+", pruner: {enabled: true, "+env+"}}")
		if created := m.accounts[want.used]; created.Name != want.created || created.Annotations["role"] != want.role {
			t.Errorf("%s: created %+v", account, m.accounts)
		}
		for _, pod := range []corev1.PodSpec{m.deployment.Spec.Template.Spec, m.cronJob.Spec.JobTemplate.Spec.Template.Spec} {
			if got := pod.Containers[0].Env; pod.ServiceAccountName != want.used || len(got) != 1 || got[0].Value != "eu-west-1" {
				t.Errorf("%s: the pod has account %q and environment %v", account, pod.ServiceAccountName, got)
			}
		}
	}
}

func TestChartWritesYAMLValuesAsOptions(t *testing.T) {
	t.Parallel()
	options := renderValues(t, `
relay:
  bootstrap.servers: [k1:9092, k2:9092]
  slot: {create: true, name: nested}
  fraction: 0.25
  unset:
  snapshot.where: >
    a AND
    b
`).configs["shop-outbox-relay"].Data["outbox.conf"]
	for _, line := range []string{"bootstrap.servers=k1:9092,k2:9092", "slot.create=true", "slot.name=nested", "fraction=0.25", "snapshot.where=a AND b"} {
		if !strings.Contains(options, "\n"+line+"\n") {
			t.Errorf("no line %q in\n%s", line, options)
		}
	}
	if strings.Contains(options, "unset") || strings.Count(options, "slot.name") != 1 {
		t.Errorf("an unset or overridden option is in\n%s", options)
	}
}
