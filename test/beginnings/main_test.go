// These tests run drawn beginnings against the programs. Each round has its own PostgreSQL server, because an open
// transaction in any database delays the creation of a slot, and its own in-process broker. One goroutine plays the
// application, the supervisor and the operator, so the ledger knows exactly what existed when each event was written.
package beginnings_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(proctest.WithShared(pgtest.WithShared(m))) }
