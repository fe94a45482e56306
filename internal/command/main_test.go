package command_test

import (
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) {
	// Otherwise, each command would apply its own memory limit to all tests together.
	if err := os.Setenv("GOMEMLIMIT", "off"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(pgtest.WithShared(m))
}
