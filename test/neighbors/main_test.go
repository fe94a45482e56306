// Package neighbors_test runs the programs on servers that others use too. Each neighbor must keep
// working and stay unchanged, unless a warning came first.
package neighbors_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(proctest.WithShared(kafkatest.WithShared(pgtest.WithShared(m))))
}
