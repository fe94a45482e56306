// Package recovery_test destroys the replication slot under a relay with -slot.recover, while an
// application writes. Each test has its own PostgreSQL server, and the relay has only the
// privileges that -setup grants.
package recovery_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestMain(m *testing.M) {
	proctest.DetectRaces()
	goleak.VerifyTestMain(proctest.WithShared(kafkatest.WithShared(pgtest.WithShared(m))))
}
