package need

import (
	"flag"
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test"
)

// envLong is the variable that makes go test run the long tests too.
const envLong = "OUTBOX_TEST_LONG"

const module = "github.com/outbox-relay/outbox-relay"

// skipIfLong skips a test outside the quick tier, unless the user has asked for it.
func skipIfLong(t testing.TB) {
	t.Helper()
	_, isTest := t.(*testing.T) // a benchmark runs only on request
	if !isTest || os.Getenv(envLong) != "" || flag.Lookup("test.run").Value.String() != "" {
		return
	}
	if name, _, _ := strings.Cut(t.Name(), "/"); test.IsLong(packageDir(t), name) {
		t.Skipf("long test: set %s=1, or select it with -run", envLong)
	}
}

// packageDir returns the directory of the package under test, such as ./router.
func packageDir(t testing.TB) string {
	t.Helper()
	program, ok := debug.ReadBuildInfo()
	if !ok {
		t.Fatal("cannot find the package of this test, because its program has no build information")
	}
	return "." + strings.TrimSuffix(strings.TrimPrefix(program.Path, module), ".test")
}
