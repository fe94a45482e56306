package replication_test

import (
	"context"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// Half a transaction cannot be confirmed, so the next start would duplicate its events.
func TestStopReadsTheOpenTransactionToItsEnd(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, outboxTable)
	stream := open(t, config(t, db))
	db.Exec(t, `INSERT INTO outbox VALUES (1), (2), (3)`)
	stop, requestStop := context.WithCancel(t.Context())
	defer requestStop()
	rows := 0
	h := &collector{at: stream.Position().Confirmed, each: func() error {
		rows++
		requestStop()
		return nil
	}}
	if err := stream.Run(wait.Context(t, time.Minute), stop, h, h); err != nil || rows != 3 || h.begun {
		t.Errorf("stopped after %d of 3 rows (inside the transaction: %t, error: %v)", rows, h.begun, err)
	}
}
