package deploy_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// TestOptionFiles has each program read the deployed file of options. The relay prints what they come to. The pruner
// has nothing like that; it gets as far as the connection, which exit code 2 would say it does not.
func TestOptionFiles(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"systemd", "kubernetes"} {
		file := filepath.Join(root, "deploy", dir, "outbox.conf")
		out := succeed(t, proctest.Build(t, procs.RelayPackage), "-config", file, "-config.print")
		if !strings.Contains(out, "-slot.name=outbox_relay") {
			t.Errorf("%s comes to\n%s", file, out)
		}
		pruner := proctest.StartProgram(t, procs.Config{Path: proctest.Build(t, prunerPackage), Args: []string{
			"-config", file, "-once", "-database.url=postgres://nobody@" + freeAddress(t) + "/none?sslmode=disable", "-database.password.file=",
		}})
		if code, err := pruner.Wait(wait.Context(t, time.Minute)); code != 1 || err != nil {
			t.Errorf("%s: exit %d (%v):\n%s", file, code, err, pruner.Tail(5))
		}
	}
}

func TestExampleFilesOfferDeadLetters(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"systemd", "kubernetes", "compose"} {
		example := read(t, filepath.Join("deploy", dir, "outbox.conf"))
		for text, want := range map[string]bool{example: false, strings.ReplaceAll(example, "\n#errors.", "\nerrors."): true} {
			file := filepath.Join(t.TempDir(), "outbox.conf")
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			out := succeed(t, proctest.Build(t, procs.RelayPackage), "-config", file, "-config.print")
			if strings.Contains(out, "-errors.tolerance=all") != want {
				t.Errorf("%s: dead letters should be on: %t\n%s", dir, want, out)
			}
		}
	}
}
