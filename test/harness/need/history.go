package need

import (
	"os/exec"
	"testing"
)

// History ends the test, as FullSuite and Missing do, unless the source is a git checkout that has the revision.
func History(t testing.TB, revision string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), Tool(t, "git"), "cat-file", "-e", revision+"^{commit}").CombinedOutput(); err != nil {
		Missing(t, "the git history lacks %s; use a full clone, or run git fetch --unshallow: %s", revision, out)
	}
}
