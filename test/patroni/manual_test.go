package patroni_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/test/harness/patroni"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// snippet identifies a code block of the manual.
type snippet struct {
	page    string
	heading string
	index   int // among the blocks under that heading
}

var (
	dropOnStandby = snippet{"postgresql.md", "A slot that stays behind", 0}
	ignoreSlots   = snippet{"postgresql.md", "Patroni", 0}
	drainSlot     = snippet{"recovery.md", "Draining the slot", 0}
	renameRelay   = snippet{"recipes.md", "Renaming a relay", 0}
	auditOutbox   = snippet{"recipes.md", "Removing the relay", 0}
	removeState   = snippet{"recipes.md", "Removing the relay", 1}
	removeRole    = snippet{"recipes.md", "Removing the relay", 2}
)

var headingOrBlock = regexp.MustCompile("(?ms)^#+ ([^\n]+)$|^```\\w*\n(.*?)^```$")

func (s snippet) text(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + s.page)
	must(t, err)
	next := snippet{page: s.page}
	for _, match := range headingOrBlock.FindAllStringSubmatch(string(page), -1) {
		switch heading, code := match[1], match[2]; {
		case heading != "":
			next.heading, next.index = heading, 0
		case next == s:
			return code
		default:
			next.index++
		}
	}
	t.Fatalf("the manual has no block %v", s)
	return ""
}

// follow runs a shell block with the outbox.conf and ADMIN_URL that the manual assumes.
func (r *rig) follow(t *testing.T, s snippet) {
	t.Helper()
	script := s.text(t)
	cmd := exec.CommandContext(wait.Context(t, proctest.Patience), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.WaitDelay = t.TempDir(), proctest.Patience/10
	options := fmt.Sprintf("database.url=%s\nbootstrap.servers=%s\n", r.relayDSN(), r.bootstrap)
	must(t, os.WriteFile(filepath.Join(cmd.Dir, "outbox.conf"), []byte(options), 0o600))
	programs := filepath.Dir(proctest.Build(t, procs.RelayPackage))
	cmd.Env = []string{"PATH=" + programs + ":" + os.Getenv("PATH"), "ADMIN_URL=" + r.cluster.PrimaryDSN()}
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v from:\n%s\n%s", err, script, output)
	}
}

// dropSlotOnStandby runs the manual's statement. It retries, because the slot is in use while it is being advanced or synchronized.
func (r *rig) dropSlotOnStandby(t *testing.T) {
	t.Helper()
	statement, standby := strings.TrimSuffix(dropOnStandby.text(t), ";\n"), r.cluster.Standby(t)
	patroni.Await(t, "the slot is dropped on "+standby.Name, func(ctx context.Context) error {
		var dropped int
		return standby.Query(ctx, "SELECT count(*) FROM ("+statement+") dropped", &dropped)
	})
}

// releasePermanentSlot follows "Releasing Patroni's permanent slot".
func (r *rig) releasePermanentSlot(t *testing.T) {
	t.Helper()
	var change struct {
		Ignored   []patroni.Slot           `json:"ignore_slots" yaml:"ignore_slots"`
		Permanent map[string]*patroni.Slot `json:"slots"`
	}
	must(t, yaml.Unmarshal([]byte(strings.ReplaceAll(ignoreSlots.text(t), "shop", patroni.Database)), &change))
	change.Permanent = map[string]*patroni.Slot{slot: nil}
	body, err := json.Marshal(change)
	must(t, err)
	r.cluster.Patch(t, body)
	r.cluster.AwaitCycle(t)
	r.dropSlotOnStandby(t)
}
