// Package need decides what happens to a test that needs more than Go.
package need

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"testing"

	"github.com/outbox-relay/outbox-relay/test"
	_ "github.com/outbox-relay/outbox-relay/test/harness/testenv" // tools and servers must not depend on the user's shell
)

// FullSuite skips the test under -short, which must pass quickly with Go alone. It also skips a long test, unless
// OUTBOX_TEST_LONG is set or -run has selected it. dependency names the server or tool that the test uses.
func FullSuite(t testing.TB, dependency string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("skipped by -short: needs %s", dependency)
	}
	skipIfLong(t)
}

// Missing ends a test whose tool is unavailable. It skips the test on a developer's machine, and fails it when the
// variable CI is set, because nobody would notice the skip there.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") != "" && !testing.Short() {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// Installed ends the test as Missing does if an error says that a program is not installed.
func Installed(t testing.TB, err error) {
	t.Helper()
	if errors.Is(err, exec.ErrNotFound) {
		Missing(t, "%v", err)
	}
}

// Tool returns the path of a program, or ends the test as FullSuite and Missing do.
func Tool(t testing.TB, name string) string {
	t.Helper()
	FullSuite(t, name)
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "%v; .ci/setup installs the tools that the tests need", err)
	}
	return path
}

// InSuites is Tool for the tests of the suites, which run an operator's commands. It leaves the product's own tests alone.
func InSuites(t testing.TB, tools ...string) {
	t.Helper()
	if dir, known := packageDir(); known && test.IsSuite(dir) {
		for _, name := range tools {
			Tool(t, name)
		}
	}
}

// SkipExamplesIfShort is for a TestMain whose examples need a server. An example cannot skip itself.
func SkipExamplesIfShort() {
	flag.Parse()
	if !testing.Short() {
		return
	}
	pattern := "^Example"
	if given := flag.Lookup("test.skip").Value.String(); given != "" {
		pattern += "|" + given
	}
	if err := flag.Set("test.skip", pattern); err != nil {
		panic(err)
	}
}
