package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// The outbox is idle for more than 2^31 transactions, so the row that a recovery needs is too old for the pruner.
func TestRecoveryAfterThePrunersDeleteOfVeryOldRows(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true, Server: pgserver.Config{Settings: map[string]string{"autovacuum": "off"}}})
	r.restart()
	r.awaitCheckpoint()
	r.insert(3)
	r.awaitCheckpoint()
	r.stopRelay()
	r.DropSlot()
	deployment.DB(r.Server).SkipTransactions(t)
	r.restart()
	r.awaitLog(0, "slot recovery complete")
	r.awaitCheckpoint()

	pruner := r.Pruner("-once")
	advice, err := pruner.WaitLog(r.Context(), 0, procs.Contains(`"exit_code":3`))
	r.must(err)
	r.followAdvice(advice)
	r.stopRelay()
	r.insert(3)
	r.DropSlot()
	r.restart()
	r.awaitLog(0, "slot recovery complete")
	r.awaitCheckpoint()

	r.followAdvice(advice)
	r.MustShell(`outbox-pruner -config outbox.conf -once`)
	r.RequireDelivered()
}
