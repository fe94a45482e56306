// Package upgrade tests the promises of docs/upgrading.md: the interfaces of every release keep working, and the state
// that its real binaries wrote is taken over without loss.
package upgrade_test

import (
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(proctest.WithShared(pgtest.WithShared(m))) }

const (
	exitRestart       = 1
	exitConfiguration = 2
	exitIntervention  = 3
)

const modulePrefix = "github.com/outbox-relay/outbox-relay/"

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
