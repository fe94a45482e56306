package security_test

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	exitRestart = 1 // for a login or certificate that is refused, too: it may be in the middle of a rotation
	exitConfig  = 2
	within      = time.Minute // for whatever a busy machine takes seconds for
)

// authorities are the one that both sides trust, and another.
type authorities struct {
	own, other        *certs.Authority
	trust, wrongTrust string // their PEM files
}

func newAuthorities(t testing.TB) authorities {
	t.Helper()
	own, err := certs.NewAuthority("own")
	if err != nil {
		t.Fatal(err)
	}
	other, err := certs.NewAuthority("other")
	if err != nil {
		t.Fatal(err)
	}
	return authorities{own, other, file(t, "own.pem", own.Certificate()), file(t, "other.pem", other.Certificate())}
}

func issue(t testing.TB, a *certs.Authority, s certs.Subject) certs.Issued {
	t.Helper()
	i, err := a.Issue(s)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// write makes a file that only this user may read, and replaces one that is there at once.
func write(t testing.TB, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	return path
}

func file(t testing.TB, name string, content []byte) string {
	t.Helper()
	return write(t, filepath.Join(t.TempDir(), name), content)
}

// unique is a name for a slot, a role or a topic.
func unique(prefix string) string { return prefix + strings.ToLower(rand.Text()[:12]) }

// check runs outbox-relay -check, demands an exit code and a word, such as the option that mends it, and returns all that
// it has written.
func check(t testing.TB, code int, word string, env []string, args ...string) string {
	t.Helper()
	p := proctest.Start(t, append([]string{"-check", "-slot.create"}, args...), env)
	got, err := p.Wait(wait.Context(t, within))
	if err != nil {
		t.Fatal(err)
	}
	output := p.Stdout() + p.Stderr()
	if got != code || !strings.Contains(output, word) {
		t.Errorf("exit code %d, want %d with %q in\n%s", got, code, word, output)
	}
	return output
}

// stream starts a relay and waits until it streams.
func stream(t testing.TB, env []string, args ...string) *proctest.Relay {
	t.Helper()
	return proctest.Launch(t, procs.Config{Args: append([]string{"-slot.create"}, args...), Env: env}).Streaming(t)
}
