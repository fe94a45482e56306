package deploy_test

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// succeed runs a command and fails the test with its output if it does not end with 0.
func succeed(t *testing.T, path string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(wait.Context(t, 2*time.Minute), path, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", filepath.Base(path), args, err, out)
	}
	return string(out)
}

// lint gives a scrape to promtool check metrics. It counts remarks about our own series only.
func lint(t *testing.T, promtool string, scrape []byte) {
	t.Helper()
	cmd := exec.CommandContext(wait.Context(t, time.Minute), promtool, "check", "metrics")
	cmd.Stdin = bytes.NewReader(scrape)
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "outbox_") {
			t.Errorf("promtool check metrics: %s", line)
		}
	}
	if err != nil && len(out) == 0 {
		t.Error(err)
	}
}
