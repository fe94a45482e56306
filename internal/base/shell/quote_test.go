package shell_test

import (
	"os/exec"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
)

// A real shell hands each word on as it was, and runs nothing of it.
func TestShellTakesTheWordAsItIs(t *testing.T) {
	t.Parallel()
	for _, word := range []string{"plain-1.2", "", "two words", "x'$(echo run)'", "`echo run`", `a"b\c`, "$HOME", "a;b&c|d", "line\nbreak", "*", "~"} {
		out, err := exec.Command("sh", "-c", "printf %s "+shell.Quote(word)).Output()
		if err != nil || string(out) != word {
			t.Errorf("%q arrives as %q (%v)", word, out, err)
		}
	}
}
