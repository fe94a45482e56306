// Package libraries_test tests the writer with other libraries, and the recipes of docs/go.md. It is a module of
// its own so that applications do not inherit these dependencies. Run go mod tidy here after changing the root go.mod.
package libraries_test

import (
	"os"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.WithShared(m).Run()) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
