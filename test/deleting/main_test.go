// Package deleting_test follows the relay's printed advice under an application that keeps its outbox rows, and under one
// that deletes each row in the transaction that inserts it. It also covers logical messages, which exist only in the WAL too.
package deleting_test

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
