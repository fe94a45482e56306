// Package golden replays what the real Debezium wrote: 73 cases, each a fresh database in a real PostgreSQL, the relay's
// own program started with Debezium's connector configuration, and a Kafka cluster in the test program. Every byte of
// the records must be what Debezium has sent. testdata/README.md tells how the cases were recorded.
//
// Where Debezium fails, loses a record or corrupts bytes, betterCases says what the relay does instead.
package golden_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(proctest.WithShared(pgtest.WithShared(m))) }
