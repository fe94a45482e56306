package lint_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/deploy/lint"
)

const notesFile = "outbox-relay/templates/NOTES.txt"

// An unknown key or an empty value must not fail an upgrade, but the operator must learn that it has no effect.
func TestValuesWithoutEffectRenderAndAreReported(t *testing.T) {
	t.Parallel()
	const base = "pruner: {enabled: true}\n"
	want := objectsUnder(renderFiles(t, chartDir, base), "")
	for values, wantNote := range map[string]string{
		base + "tolerations: {}\nenv: {}\nenvFrom: ''\nimagePullSecrets: {}": "",
		base + "podAnnotations: []\naffinity: []\nnodeSelector: []":          "",
		base + "global: {a: b}\nenabled: true\nx-anchors: [1]\n.a: 1\n_b: 2": "",
		base + "prometheusRule: false\nsetup: null\npodLabels: []":           "",
		"pruner: {enabled: true, env: {}, envFrom: {}}":                      "",
		base + "fullnameOverride: other":                                     "fullnameOverride",
		base + "prunner: {enabled: true}":                                    "prunner",
		base + "serviceMonitor: {intervall: 1}":                              "serviceMonitor.intervall",
		"pruner: {enabled: true, retention: 1h}":                             "pruner.retention",
		base + "env: production":                                             "env",
		base + "env: [A=b]":                                                  "env",
		base + "serviceAccount: mine":                                        "serviceAccount",
		base + "setup: true":                                                 "setup",
		base + "extraVolumes: {ca: {}}":                                      "extraVolumes",
		base + "securityContext: true":                                       "securityContext",
		"pruner: {enabled: true, env: {A: b}}":                               "pruner.env",
		`pruner: {enabled: "false"}`:                                         "pruner.enabled",
	} {
		files := renderFiles(t, chartDir, values)
		if got := objectsUnder(files, ""); !slices.Equal(got, want) {
			t.Errorf("%q changes the objects:\n%s", values, got)
		}
		notes := files[notesFile]
		if strings.Contains(notes, "WARNING") != (wantNote != "") || wantNote != "" && !strings.Contains(notes, "WARNING: "+wantNote+" ") {
			t.Errorf("%q should warn about %q:\n%s", values, wantNote, notes)
		}
	}
}

// helm --set-string gives these.
func TestStringsWorkAsBooleansAndNumbers(t *testing.T) {
	t.Parallel()
	files := renderFiles(t, chartDir, `{setup: {enabled: "true"}, replicas: "2"}`)
	if m := decode(t, objectsUnder(files, "")); m.job.Name == "" || *m.deployment.Spec.Replicas != 2 || strings.Contains(files[notesFile], "WARNING") {
		t.Errorf("the Job is %q, there are %d replicas, and the notes are\n%s", m.job.Name, *m.deployment.Spec.Replicas, files[notesFile])
	}
}

func TestEveryDefaultValueIsKnown(t *testing.T) {
	t.Parallel()
	if notes := renderFiles(t, chartDir, "")[notesFile]; strings.Contains(notes, "WARNING") {
		t.Errorf("values.yaml and files/known-values.yml differ:\n%s", notes)
	}
}

// No chart has rendered these.
func TestSchemaRejectsWhatCannotRender(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"image", "pruner", "serviceMonitor", "podDisruptionBudget"} {
		if _, err := lint.Render(chartDir, "shop", []byte(key+": true")); err == nil || !strings.Contains(err.Error(), "schema") {
			t.Errorf("%s: got %v", key, err)
		}
	}
}

func TestParentChartKeepsAValueThatTheChartIgnores(t *testing.T) {
	t.Parallel()
	parent := writeParent(t, "parent", chartDir, "orders")
	templates := filepath.Join(parent, "templates")
	if err := os.Mkdir(templates, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(templates, "own.yaml"), []byte("{{ .Values.orders.env }} {{ .Values.orders.pruner.env }}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := renderFiles(t, parent, "orders: {env: production, pruner: {env: staging}}")["parent/templates/own.yaml"]; got != "production staging" {
		t.Errorf("the parent reads %q", got)
	}
}
