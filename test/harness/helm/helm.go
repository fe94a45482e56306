// Package helm renders charts with Helm's own engine. That is built from the module test/deploy/lint, so that it is not
// a dependency of the relay.
package helm

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// Build returns the path of the renderer, which it caches.
func Build(ctx context.Context) (string, error) {
	goMod, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	module := filepath.Join(filepath.Dir(strings.TrimSpace(string(goMod))), "test/deploy/lint")
	var inputs []byte
	for _, name := range []string{"go.mod", "chart.go", "render/main.go"} {
		content, err := os.ReadFile(filepath.Join(module, name))
		if err != nil {
			return "", err
		}
		inputs = append(inputs, content...)
	}
	dir, err := cachedir.Entry(ctx, fmt.Sprintf("helm-render-%.4x", sha256.Sum256(inputs)), func(ctx context.Context, dir string) error {
		build := exec.CommandContext(ctx, "go", "build", "-C", module, "-buildvcs=false", "-ldflags=-s -w", "-o", dir, "./render")
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build the chart renderer: %w\n%s", err, out)
		}
		return nil
	})
	return filepath.Join(dir, "render"), err
}

// Template returns the YAML documents that a values file gives for the release shop.
func Template(t testing.TB, chart, values string) string {
	t.Helper()
	need.FullSuite(t, "Helm")
	path, err := Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	render := exec.CommandContext(t.Context(), path, chart)
	render.Stdin, render.Stderr = strings.NewReader(values), t.Output()
	out, err := render.Output()
	if err != nil {
		t.Fatalf("render %s: %v", chart, err)
	}
	return string(out)
}
