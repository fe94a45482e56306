package exactlyonce_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The former leader can commit until its successor has fenced it, so receipts that are read earlier are incomplete.
func TestCommitJustBeforeTheFenceIsNotRepeated(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := newRig(t, setup{mode: mode})
		former := r.start(t)
		// All EndTxn requests of one epoch are alike, so a copy of this one can commit the next transaction.
		commits := r.hold(kmsg.EndTxn, 0)
		r.insert(t, 5) // one for each key, so that no later request is retried because its partition is new
		commit := commits.await(t)
		commit.resume(t)
		awaitMetric(t, former, "events_total", 5)

		afterEvent := r.hold(kmsg.Produce, 1)
		r.insert(t, 1)
		receipt := afterEvent.await(t)
		former.Kill(t)

		fences := r.hold(kmsg.InitProducerID, 0)
		successor := r.launch(t)
		fence := fences.await(t)
		receipt.deliver(t)
		commit.deliver(t)
		fence.resume(t)
		r.requireExactlyOnce(t, successor.Streaming(t))
	})
}
