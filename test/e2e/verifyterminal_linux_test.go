package e2e_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// openTerminal returns both ends of a new pseudoterminal. The caller closes the second.
func openTerminal(t *testing.T) (screen, terminal *os.File) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatalf("open a pseudoterminal: %v", err)
		}
	}
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	t.Cleanup(func() { must(screen.Close()) })
	must(unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	must(err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	return screen, terminal
}

func TestVerifyShowsProgressOnlyOnTerminal(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true})
	r.stream(t)
	r.arrive(t, r.insert(t, "a"))
	piped := r.launch(t, "-verify", "true")
	piped.MustEnd(t, 0)
	if piped.Stderr() != "" {
		t.Errorf("without a terminal, stderr has %q", piped.Stderr())
	}

	screen, terminal := openTerminal(t)
	cmd := exec.CommandContext(wait.Context(t, patience), proctest.Build(t, procs.RelayPackage),
		"-database.url", r.db.DSN, "-slot.name", r.slot, "-bootstrap.servers", r.bootstrap, "-verify", "true")
	cmd.Stderr = terminal
	report, err := cmd.Output()
	if closeErr := terminal.Close(); err != nil || closeErr != nil {
		t.Fatal(err, closeErr)
	}
	shown, _ := io.ReadAll(screen) // ends with EIO, because the other end is closed
	if !strings.Contains(string(shown), "read 1 rows") || string(report) != piped.Stdout() {
		t.Errorf("the terminal shows %q, and the report is:\n%s", shown, report)
	}
}
