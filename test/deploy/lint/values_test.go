package lint_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/outbox-relay/outbox-relay/test/deploy/lint"
)

const allPods = "setup: {enabled: true}\npruner: {enabled: true}\n"

func (m *manifests) pods() []corev1.PodTemplateSpec {
	return []corev1.PodTemplateSpec{m.deployment.Spec.Template, m.cronJob.Spec.JobTemplate.Spec.Template, m.job.Spec.Template}
}

func TestPodSettingsApplyToEveryPod(t *testing.T) {
	t.Parallel()
	m := renderValues(t, allPods+`
podLabels: {team: shop, app.kubernetes.io/component: other}
nodeSelector: {disk: fast}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: high
affinity:
  nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {}}]}
  podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname}]}
extraVolumes: [{name: ca, configMap: {name: ca}}]
extraVolumeMounts: [{name: ca, mountPath: /etc/ca}]
podSecurityContext: {runAsUser: null, fsGroup: 7}
securityContext: {readOnlyRootFilesystem: false}
`)
	for _, pod := range m.pods() {
		spec, container := pod.Spec, pod.Spec.Containers[0]
		for setting, applies := range map[string]bool{
			"podLabels":          pod.Labels["team"] == "shop" && pod.Labels["app.kubernetes.io/component"] != "other",
			"nodeSelector":       spec.NodeSelector["disk"] == "fast",
			"tolerations":        len(spec.Tolerations) == 1,
			"priorityClassName":  spec.PriorityClassName == "high",
			"affinity":           spec.Affinity.NodeAffinity != nil && (spec.Affinity.PodAntiAffinity != nil) == (container.Name == "outbox-relay"),
			"extraVolumes":       mounted(t, spec, "/etc/ca/ca.crt").ConfigMap.Name == "ca",
			"podSecurityContext": spec.SecurityContext.RunAsUser == nil && *spec.SecurityContext.FSGroup == 7 && *spec.SecurityContext.RunAsNonRoot,
			"securityContext":    !*container.SecurityContext.ReadOnlyRootFilesystem && !*container.SecurityContext.AllowPrivilegeEscalation,
		} {
			if !applies {
				t.Errorf("%s does not apply to %s", setting, container.Name)
			}
		}
	}
}

func TestRelaysPreferDifferentNodes(t *testing.T) {
	t.Parallel()
	pod := renderValues(t, "replicas: 2").deployment.Spec.Template
	spread := pod.Spec.TopologySpreadConstraints[0]
	if spread.WhenUnsatisfiable != corev1.ScheduleAnyway || !matches(spread.LabelSelector.MatchLabels, pod.Labels) {
		t.Errorf("the default is %v", spread)
	}
	own := renderValues(t, "topologySpreadConstraints: [{topologyKey: zone}]").deployment.Spec.Template.Spec.TopologySpreadConstraints
	if len(own) != 1 || own[0].TopologyKey != "zone" {
		t.Errorf("the values give %v", own)
	}
}

func TestLoginWithoutPassword(t *testing.T) {
	t.Parallel()
	m := renderValues(t, `{relaySecret: "", setup: {enabled: true}, pruner: {enabled: true, secret: "", options: {database.user: p}}}`)
	for _, pod := range m.pods() {
		config := m.file(t, pod, configPath)
		if len(pod.Spec.Volumes) != 1 || len(pod.Spec.Containers[0].VolumeMounts) != 1 || strings.Contains(config, "/run/secrets") {
			t.Errorf("%s has the volumes %v and the options\n%s", pod.Spec.Containers[0].Name, pod.Spec.Volumes, config)
		}
	}
}

func TestNumericImageTag(t *testing.T) {
	t.Parallel()
	for tag, want := range map[string]string{"20261226": ":20261226", "1.2": ":1.2", "v1": ":v1"} {
		if image := renderValues(t, "image: {tag: "+tag+"}").deployment.Spec.Template.Spec.Containers[0].Image; !strings.HasSuffix(image, want) {
			t.Errorf("tag %s gives %s", tag, image)
		}
	}
}

func TestProbesFollowTheListenAddress(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]struct {
		port int32
		exec bool
	}{
		`{}`:                                   {9290, false},
		`relay: {web.listen-address: ":8080"}`: {8080, false},
		`relay: {web: {listen-address: ":8081"}}`:                            {8081, false},
		`env: [{name: OUTBOX_RELAY_WEB_LISTEN_ADDRESS, value: "[::]:8082"}]`: {8082, false},
		`relay: {web.listen-address: "127.0.0.1:8083"}`:                      {8083, true},
	} {
		relay := renderValues(t, values).deployment.Spec.Template.Spec.Containers[0]
		if relay.Ports[0].ContainerPort != want.port || (relay.ReadinessProbe.Exec != nil) != want.exec {
			t.Errorf("%s: port %d, probe %v", values, relay.Ports[0].ContainerPort, relay.ReadinessProbe)
		}
	}
}

// The release's own account does not exist yet when the hook of the first installation runs.
func TestSetupJobHasTheCloudIdentity(t *testing.T) {
	t.Parallel()
	m := renderValues(t, allPods+"serviceAccount: {create: true, annotations: {role: a}}")
	account := m.accounts[m.job.Spec.Template.Spec.ServiceAccountName].Annotations
	if account["role"] != "a" || account["helm.sh/hook"] != m.job.Annotations["helm.sh/hook"] || account["helm.sh/hook-weight"] != "-1" {
		t.Errorf("the Job's account has %v", account)
	}
}

func TestNamesFitAnyRelease(t *testing.T) {
	t.Parallel()
	const helmLimit, labelLimit, cronJobLimit = 53, 63, 52
	var names []string
	for _, length := range []int{38, 39, 50, 51, helmLimit} {
		release := strings.Repeat("a", length)
		objects, err := lint.Render(chartDir, release, []byte(allPods))
		if err != nil {
			t.Fatal(err)
		}
		m := decode(t, objects)
		for _, object := range []struct {
			name, suffix string
			limit        int
		}{
			{m.service.Name, "-outbox-relay", labelLimit},
			{m.job.Name, "-outbox-setup", labelLimit},
			{m.cronJob.Name, "-outbox-pruner", cronJobLimit},
		} {
			plain := release + object.suffix
			if len(object.name) > object.limit || len(plain) <= object.limit && object.name != plain || slices.Contains(names, object.name) {
				t.Errorf("a release name of %d characters gives %s", length, object.name)
			}
			names = append(names, object.name)
		}
	}
}

// kubectl drain refuses to evict a pod that has an emptyDir.
func TestNoVolumeBlocksANodeDrain(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]*manifests{
		"manifests": decode(t, kustomizedAt(t, root+"/deploy/kubernetes")),
		"chart":     renderValues(t, "{}"),
	} {
		for _, volume := range m.deployment.Spec.Template.Spec.Volumes {
			if volume.EmptyDir != nil {
				t.Errorf("%s: volume %s is an emptyDir", name, volume.Name)
			}
		}
	}
}

func TestValuesCanMountATemporaryDirectory(t *testing.T) {
	t.Parallel()
	m := renderValues(t, "{extraVolumes: [{name: tmp, emptyDir: {}}], extraVolumeMounts: [{name: tmp, mountPath: /tmp}]}")
	if volume := mounted(t, m.deployment.Spec.Template.Spec, "/tmp/file"); volume.Name != "tmp" || volume.EmptyDir == nil {
		t.Errorf("/tmp is %v", volume)
	}
}
