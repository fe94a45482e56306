package compat_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const prunerPackage = "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner"

// addAndRemoveRecovery follows the guide's "After the takeover", and the step that undoes it. It returns the relay that then runs.
func (m *migration) addAndRemoveRecovery(t *testing.T, relay *procs.Proc) *procs.Proc {
	t.Helper()
	const rows = 100 // so that every run of the relay is in the ledger
	// Each shell has a new directory, so a command that reads outbox.conf writes it first.
	convert := guideCommand(t, "outbox-relay "+takeoverArguments+" -config.print=file") + " && "
	if output, err := m.shell(m.ctx, t, convert+pageCommand(t, "recovery.md", "OUTBOX_RELAY_SETUP_URL=")); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	m.stopRelay(t, relay)
	relay = m.startRelay(t)
	m.awaitRows(t, rows)
	err := wait.Poll(m.ctx, 200*time.Millisecond, func(ctx context.Context) error {
		output, err := m.shell(ctx, t, "outbox-relay "+takeoverArguments+" -check")
		if !strings.Contains(output, "delivery survives a failover") {
			return fmt.Errorf("-check does not report slot recovery:\n%s", output)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if output, err := m.shell(m.ctx, t, convert+guideCommand(t, "outbox-pruner ")+" -once"); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	m.stopRelay(t, relay)
	relay = m.startRelay(t, "-slot.recover=false")
	m.awaitRows(t, rows)
	return relay
}

// guideCommand returns the command line of the guide that starts with a prefix.
func guideCommand(t *testing.T, prefix string) string {
	t.Helper()
	return pageCommand(t, "migrating-from-debezium.md", prefix)
}

func pageCommand(t *testing.T, page, prefix string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^ {3,}` + regexp.QuoteMeta(prefix) + `.*`).Find(text)
	if command == nil {
		t.Fatalf("%s has no command that starts with %q", page, prefix)
	}
	return string(command)
}

// shell runs a command with the files and variables that the guide assumes.
func (m *migration) shell(ctx context.Context, t *testing.T, command string) (string, error) {
	t.Helper()
	path := []string{filepath.Dir(proctest.Build(t, procs.RelayPackage)), filepath.Dir(proctest.Build(t, prunerPackage)), os.Getenv("PATH")}
	cmd := exec.CommandContext(ctx, "bash", "-c", command)
	cmd.Dir = m.configDir(t)
	cmd.Env = []string{"PATH=" + strings.Join(path, ":"), "ADMIN_URL=" + m.db.DSN, "DATABASE_URL=" + m.db.DSN}
	output, err := cmd.CombinedOutput()
	return string(output), err
}
