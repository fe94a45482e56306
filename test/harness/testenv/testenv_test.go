package testenv

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestChildProcessesDoNotInheritTheShell(t *testing.T) {
	const subprocess = "OUTBOX_TEST_ENV_SUBPROCESS"
	if os.Getenv(subprocess) == "" {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `trap '' HUP; exec "$@"`, "sh", os.Args[0], "-test.run="+t.Name())
		cmd.Env = []string{subprocess + "=1", "PATH=/usr/bin:/bin", "PGPORT=1"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `echo "${PGPORT-unset} $PATH"; kill -HUP $$`).Output()
	if got, want := strings.TrimSpace(string(out)), "unset /usr/bin:/bin:/usr/sbin"; got != want {
		t.Errorf("PGPORT and PATH are %q, want %q", got, want)
	}
	if err == nil {
		t.Error("the child process ignored SIGHUP")
	}
}
