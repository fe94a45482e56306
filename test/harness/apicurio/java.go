package apicurio

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
)

// FindJava returns a Java that runs the selected release. If none is installed, it takes one from conda-forge.
func FindJava(ctx context.Context) (string, error) {
	major := Selected().javaMajor
	installed, err := filepath.Glob("/usr/lib/jvm/*/bin/java")
	if err != nil {
		return "", err
	}
	for _, name := range append([]string{"java"}, installed...) {
		if java, err := exec.LookPath(name); err == nil && isAtLeast(ctx, java, major) {
			return java, nil
		}
	}
	micromamba, err := exec.LookPath("micromamba")
	if err != nil {
		return "", fmt.Errorf("install Java %d or later, or put micromamba on the PATH: %w", major, err)
	}
	dir, err := cachedir.Entry(ctx, fmt.Sprintf("conda-forge-openjdk-%d", major), func(ctx context.Context, dir string) error {
		out, err := exec.CommandContext(ctx, micromamba, "create", "--quiet", "--yes", "--prefix", filepath.Join(dir, "env"),
			"--override-channels", "--channel", "conda-forge", fmt.Sprintf("openjdk=%d", major)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("install Java %d from conda-forge: %w\n%s", major, err, out)
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "env", "lib", "jvm", "bin", "java"), nil
}

var javaVersion = regexp.MustCompile(`version "(\d+)`)

func isAtLeast(ctx context.Context, java string, major int) bool {
	out, err := exec.CommandContext(ctx, java, "-version").CombinedOutput()
	match := javaVersion.FindSubmatch(out)
	if err != nil || match == nil {
		return false
	}
	found, err := strconv.Atoi(string(match[1]))
	return err == nil && found >= major
}
