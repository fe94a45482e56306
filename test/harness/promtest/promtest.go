// Package promtest provides Prometheus and promtool.
package promtest

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// Find returns the path of promtool or prometheus: the installed one, or else the one in Debian's package. That is
// unpacked into the test cache, because installing it starts a server.
func Find(ctx context.Context, name string) (string, error) {
	if path, err := exec.LookPath(name); err == nil {
		return path, nil
	}
	dir, err := cachedir.Entry(ctx, "debian-prometheus", unpack)
	return filepath.Join(dir, "usr", "bin", name), err
}

// Tool is Find for a test.
func Tool(t testing.TB, name string) string {
	t.Helper()
	need.FullSuite(t, name)
	path, err := Find(t.Context(), name)
	if err != nil {
		need.Missing(t, "%s is not installed (Debian: prometheus) and cannot be fetched: %v", name, err)
	}
	return path
}

// unpack fills dir with the files of Debian's package.
func unpack(ctx context.Context, dir string) error {
	for _, tool := range []string{"apt-get", "dpkg-deb"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("fetch Debian's package prometheus: %w", err)
		}
	}
	download := exec.CommandContext(ctx, "apt-get", "-q", "-o", "APT::Sandbox::User=root", "download", "prometheus")
	download.Dir = dir
	if out, err := download.CombinedOutput(); err != nil {
		return fmt.Errorf("apt-get download prometheus: %w: %s", err, out)
	}
	packages, err := filepath.Glob(filepath.Join(dir, "prometheus_*.deb"))
	if err != nil || len(packages) == 0 {
		return errors.Join(err, errors.New("apt-get download prometheus left no package"))
	}
	if out, err := exec.CommandContext(ctx, "dpkg-deb", "-x", packages[0], dir).CombinedOutput(); err != nil {
		return fmt.Errorf("unpack %s: %w: %s", packages[0], err, out)
	}
	return nil
}
