package kafka_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// InitProducerId aborts the transaction of whichever relay has the id, and that may be the new leader.
func TestProducerWithoutTheLeaseFencesNobody(t *testing.T) {
	t.Parallel()
	txn := kafka.Transactions{ID: "relay"}
	c := newCluster(t, kfake.SeedTopics(1, txn.ReceiptsTopic()))
	var fenced atomic.Bool
	c.ControlKey(int16(kmsg.InitProducerID), func(kmsg.Request) (kmsg.Response, error, bool) {
		fenced.Store(true)
		return nil, nil, false
	})
	r, src := newRig(t, c.config()), newSource()
	src.silent.Store(true)
	ctx, cancel := context.WithCancelCause(t.Context())
	run := &running{t: t, cancel: cancel, done: make(chan error, 1)}
	var ended sync.WaitGroup
	t.Cleanup(ended.Wait)
	ended.Go(func() {
		run.done <- r.RunTransactional(ctx, src, txn, kafka.Replay{Boundary: func() (uint64, uint64, bool) { return 0, 0, false }})
	})

	eventually(t, "an attempt to acquire the transactional id", func() bool {
		return fenced.Load() || strings.Contains(r.Status().LastError, "another relay may be the leader")
	})
	if fenced.Load() {
		t.Fatal("the producer sent InitProducerId without the lease")
	}
	src.silent.Store(false)
	eventually(t, "InitProducerId after the lease is back", fenced.Load)
	run.finish(src)
}

// The broker has appended the batch, and recognizes the retry only by its sequence number.
func TestWithdrawnBatchIsRetriedWithoutDuplicates(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := patient(c.config())
	cfg.AbandonTimeout = time.Millisecond
	release := c.holdAnswers()
	r, src := newRig(t, cfg), newSource(messages("a", 1, 1)...)
	run := r.start(t, src)
	eventually(t, "an unacknowledged record in the log", func() bool { return c.end("a") == 1 && r.Status().Requests == 1 })

	src.silent.Store(true)
	eventually(t, "the request withdrawn", func() bool { return r.Status().Requests == 0 })
	release()
	src.silent.Store(false)
	run.finish(src)
	checkOnce(t, c, "a", src)
}

// Some brokers return DUPLICATE_SEQUENCE_NUMBER for any number below the latest one. After such a broker has
// accepted a later batch, that code does not show that the failed batch is in the log.
func TestDuplicateSequenceDoesNotAcknowledgeAnOvertakenBatch(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := patient(c.config())
	cfg.BatchSize, cfg.MaxInFlight = 1000, 2
	// The first acknowledgement opens the pipeline, so the next two batches are sent together. The fake would reject
	// the later of them as out of order, so its acceptance is scripted too.
	const failed, follower, retry = 2, 3, 4
	codes := map[int]int16{failed: kerr.NotEnoughReplicas.Code, follower: 0, retry: kerr.DuplicateSequenceNumber.Code}
	requests := 0
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		requests++
		if code, scripted := codes[requests]; scripted {
			return refusal(req, code), nil, true
		}
		return nil, nil, false
	})
	src := newSource(messages("a", 200, 3)...)
	newRig(t, cfg).start(t, src).finish(src)
	checkComplete(t, c, "a", src)
}
