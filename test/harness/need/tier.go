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
	dir, known := packageDir()
	if !known {
		t.Fatal("cannot find the tier of this test, because its program does not name its package; give go test a directory, or use -run")
	}
	if name, _, _ := strings.Cut(t.Name(), "/"); test.IsLong(dir, name) {
		t.Skipf("long test: set %s=1, or select it with -run", envLong)
	}
}

// packageDir returns the directory of the package under test, such as ./router. It is unknown if go test was given files.
func packageDir() (dir string, known bool) {
	program, ok := debug.ReadBuildInfo()
	if !ok {
		return "", false
	}
	dir, known = strings.CutPrefix(program.Path, module)
	return "." + strings.TrimSuffix(dir, ".test"), known
}
