// Package compat compares the relay with the real Debezium, side by side on the same tables: TestDifferential over a
// matrix of configurations, column types and payloads, TestTakeover at the change from one to the other and back.
//
// Both need Java, and minutes; -short leaves them out.
package compat_test

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

var only = flag.String("configurations", "", "compare only configurations whose name this `expression` finds")

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(proctest.WithShared(kafkatest.WithShared(pgtest.WithShared(m))))
}
