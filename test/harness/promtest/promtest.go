// Package promtest provides Prometheus and promtool.
package promtest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	path, err := findInPackage(ctx, "prometheus", name)
	if errors.Is(err, fs.ErrNotExist) { // since Debian 13, promtool has a package of its own
		return findInPackage(ctx, name, name)
	}
	return path, err
}

func findInPackage(ctx context.Context, pkg, program string) (string, error) {
	dir, err := cachedir.Entry(ctx, "debian-"+pkg, func(ctx context.Context, dir string) error { return unpack(ctx, pkg, dir) })
	if err != nil {
		return "", err
	}
	return exec.LookPath(filepath.Join(dir, "usr", "bin", program))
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
func unpack(ctx context.Context, pkg, dir string) error {
	for _, tool := range []string{"apt-get", "dpkg-deb"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("fetch Debian's package %s: %w", pkg, err)
		}
	}
	download := exec.CommandContext(ctx, "apt-get", "-q", "-o", "APT::Sandbox::User=root", "download", pkg)
	download.Dir = dir
	if out, err := download.CombinedOutput(); err != nil {
		return fmt.Errorf("apt-get download %s: %w: %s", pkg, err, out)
	}
	packages, err := filepath.Glob(filepath.Join(dir, pkg+"_*.deb"))
	if err != nil || len(packages) == 0 {
		return errors.Join(err, fmt.Errorf("apt-get download %s left no package", pkg))
	}
	if out, err := exec.CommandContext(ctx, "dpkg-deb", "-x", packages[0], dir).CombinedOutput(); err != nil {
		return fmt.Errorf("unpack %s: %w: %s", packages[0], err, out)
	}
	return nil
}
