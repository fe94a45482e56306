// Package stuck_test causes an incident while a standing fault keeps events from reaching Kafka. Each pair of a fault and an
// incident is a cell, with its own PostgreSQL server, two relays, a pruner and a writer. Further tests fill the
// relay's socket during such a fault, and check that PostgreSQL does not wait for the relay.
package stuck_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(proctest.WithShared(pgtest.WithShared(m))) }
