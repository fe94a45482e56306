package kafka_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func TestFailedCommitAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	for name, code := range map[string]*kerr.Error{
		"fenced":      kerr.ProducerFenced,
		"aborted":     kerr.InvalidTxnState,
		"no response": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTxnRig(t, streamedReplay)
			r.ControlKey(kmsg.EndTxn.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				if code == nil {
					return nil, net.ErrClosed, true
				}
				response := req.ResponseKind().(*kmsg.EndTxnResponse)
				response.ErrorCode = code.Code
				return response, nil, true
			})
			r.wantFailure(outboxRows(1, 2))
			r.deliver(outboxRows(1, 2))
			r.wantCommitted(1, 2)
		})
	}
}

// A receipt that is committed without its event loses the event. An event without its receipt is duplicated.
func TestEachStepOfATransactionWaitsForThePreviousAcknowledgements(t *testing.T) {
	t.Parallel()
	const rejections = 5
	r := newTxnRig(t, streamedReplay)
	receiptsLeft := r.rejectProduce(r.txn.ReceiptsTopic(), kerr.NotEnoughReplicas, rejections)
	eventsLeft := r.rejectProduce(eventsTopic, kerr.NotEnoughReplicas, rejections)
	r.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		if req.Key() == kmsg.Produce.Int16() && producesTo(req, eventsTopic) && receiptsLeft.Load() < rejections {
			t.Error("a receipt was sent before its event was acknowledged")
		}
		if req.Key() == kmsg.EndTxn.Int16() && eventsLeft.Load()+receiptsLeft.Load() > 0 {
			t.Error("the commit was sent before all records were acknowledged")
		}
		return nil, nil, false
	})
	r.deliver(outboxRows(1))
	r.wantCommitted(1)
}

func TestReplayIsSkippedAcrossSeveralReceiptsOfOneTransaction(t *testing.T) {
	t.Parallel()
	positions := make([]int, 100)
	for i := range positions {
		positions[i] = i + 1
	}
	for name, window := range map[string]int{"streamed": streamedReplay, "polled": polledReplay} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTxnRig(t, window)
			r.cfg.MaxRequestSize = 1024
			r.deliver(outboxRows(positions[:90]...))
			if receipts := len(r.committed(r.txn.ReceiptsTopic())); receipts < 2 {
				t.Fatalf("the transaction has %d receipts, want several", receipts)
			}
			r.deliver(outboxRows(positions[10:]...))
			r.wantCommitted(positions...)
		})
	}
}

func TestPolledReplayIsSkippedInAnyOrderOfItsTables(t *testing.T) {
	t.Parallel()
	inOwnTables := func(positions ...int) []*kafka.Message {
		events := outboxRows(positions...)
		for _, m := range events {
			m.Table = fmt.Sprint("outbox_", m.Position)
		}
		return events
	}
	r := newTxnRig(t, polledReplay)
	r.deliver(inOwnTables(1, 2))
	r.deliver(inOwnTables(3, 2, 1))
	r.wantCommitted(1, 2, 3)
}

func TestSuccessorEndsAReopenedKeyOnItsNewestEvent(t *testing.T) {
	t.Parallel()
	r := newTxnRig(t, polledReplay)
	r.deliver(outboxRows(2))
	r.deliver(outboxRows(1))
	r.deliver(outboxRows(1, 2))
	r.wantCommitted(2, 1, 2)
}

func TestOpenSourceTransactionIsNotSplitWhileTheQueueHasRoom(t *testing.T) {
	t.Parallel()
	r, events := newTxnRig(t, streamedReplay), outboxRows(1, 2, 3)
	events[2].Txn = events[1].Txn
	src := newSource(events[:2]...)
	complete, produced := uint64(1), uint64(2)
	var commits []int
	src.onAcked = func(done []*kafka.Message) {
		if commits = append(commits, len(done)); len(commits) == 1 {
			complete, produced = 3, 3
			src.give(events[2])
			src.close()
		}
	}
	err := r.run(src, func() (uint64, uint64, bool) { return complete, produced, false })
	if want := []int{1, 2}; err != nil || !slices.Equal(commits, want) {
		t.Errorf("the commits have %v events, want %v (error: %v)", commits, want, err)
	}
}

func TestRejectedEventCommitsOnlyTheEventsBeforeIt(t *testing.T) {
	t.Parallel()
	r, events := newTxnRig(t, streamedReplay), outboxRows(1, 2, 3)
	r.cfg.MaxRequestSize, events[1].Value = 1024, make([]byte, 2048)
	if acked, err := r.try(events); acked != 1 || !errors.As(err, new(*kafka.RecordError)) {
		t.Fatalf("%d events are acknowledged and the error is %v, want one and the rejection", acked, err)
	}
	r.wantCommitted(1)
}

func TestUnreadableReceiptsSkipNoEvent(t *testing.T) {
	t.Parallel()
	r := newTxnRig(t, streamedReplay)
	r.deliver(outboxRows(1))
	r.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		r.KeepControl()
		response := req.ResponseKind().(*kmsg.FetchResponse)
		denied := kmsg.NewFetchResponseTopicPartition()
		denied.ErrorCode, denied.RecordBatches = kerr.TopicAuthorizationFailed.Code, []byte{}
		response.Topics = []kmsg.FetchResponseTopic{{Topic: r.txn.ReceiptsTopic(), Partitions: []kmsg.FetchResponseTopicPartition{denied}}}
		return response, nil, true
	})
	r.wantFailure(outboxRows(2))
}

// A tool that copies topics writes without transactions, and may copy a receipt without its event.
func TestReceiptOutsideATransactionSkipsNoEvent(t *testing.T) {
	t.Parallel()
	original, r := newTxnRig(t, streamedReplay), newTxnRig(t, streamedReplay)
	original.deliver(outboxRows(1))
	copied := message(r.txn.ReceiptsTopic(), "", 0)
	copied.Value = bytes.Join(original.committed(copied.Topic), nil)
	newRig(t, r.cfg).runAll(t, newSource(copied))
	r.deliver(outboxRows(1))
	r.wantCommitted(1)
}

func TestRejectedReceiptDoesNotBecomeADeadLetter(t *testing.T) {
	t.Parallel()
	r := newTxnRig(t, streamedReplay)
	r.cfg.DeadLetters.Topic = "dead"
	r.rejectProduce(r.txn.ReceiptsTopic(), kerr.InvalidRecord, 1)
	r.wantFailure(outboxRows(1))
}

// If the replay counted as delivered, the pruner would delete the row that a resend needs.
func TestReplayedDeadLetterStaysADeadLetter(t *testing.T) {
	t.Parallel()
	r := newTxnRig(t, streamedReplay)
	r.cfg.MaxRequestSize = 4096
	for _, topic := range []string{"dead", "dead", "renamed"} {
		events := outboxRows(1, 2)
		r.cfg.DeadLetters.Topic, events[1].Value = topic, make([]byte, 2*r.cfg.MaxRequestSize)
		r.deliver(events)
		if small, large := events[0].DeadLetterReason(), events[1].DeadLetterReason(); small != "" || large == "" {
			t.Errorf("the dead-letter reasons are %q and %q, want only the second", small, large)
		}
		if got := len(r.committed(topic)); got != 1 {
			t.Errorf("topic %s has %d dead letters, want 1", topic, got)
		}
	}
}

func TestDeadLetterOfALaterReceiptStaysADeadLetter(t *testing.T) {
	t.Parallel()
	r := newTxnRig(t, polledReplay)
	r.cfg.MaxRequestSize, r.cfg.DeadLetters.Topic = 4096, "dead"
	for range 2 {
		events := outboxRows(1, 2)
		events[1].Table, events[1].Value = "other", make([]byte, 2*r.cfg.MaxRequestSize) // each table has its own receipt
		r.deliver(events)
		if small, large := events[0].DeadLetterReason(), events[1].DeadLetterReason(); small != "" || large == "" {
			t.Errorf("the dead-letter reasons are %q and %q, want only the second", small, large)
		}
	}
}

func TestReceiptOfAnUnroutableEventDoesNotSkipItOnceItIsRouted(t *testing.T) {
	t.Parallel()
	r, unroutable := newTxnRig(t, streamedReplay), outboxRows(1)
	r.cfg.DeadLetters.Topic, unroutable[0].Refused = "dead", &kafka.Refusal{Topic: eventsTopic, Reason: "UNROUTABLE"}
	r.deliver(unroutable)
	r.deliver(outboxRows(1))
	r.wantCommitted(1)
}

func TestRecoveryOfABypassedEventEndsItsKeyOnTheNewestEvent(t *testing.T) {
	t.Parallel()
	r, recovered := newTxnRig(t, streamedReplay), outboxRows(1, 2)
	r.deliver(outboxRows(2))
	r.window, recovered[0].Origin.Bypassed = polledReplay, true
	r.deliver(recovered)
	r.wantCommitted(2, 1, 2)
}

func TestFailedOffsetRequestIsNotTakenForAnEmptyReceiptsTopic(t *testing.T) {
	t.Parallel()
	r := newTxnRig(t, streamedReplay)
	r.deliver(outboxRows(1))
	r.ControlKey(kmsg.ListOffsets.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		response := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		failed := []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: kerr.UnknownServerError.Code}}
		response.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: r.txn.ReceiptsTopic(), Partitions: failed}}
		return response, nil, true
	})
	r.deliver(outboxRows(1))
	r.wantCommitted(1)
}

// A mirror can write in transactions, and still copy a receipt before its event.
func TestReceiptOfAnotherClusterSkipsNoEvent(t *testing.T) {
	t.Parallel()
	original, r := newTxnRig(t, streamedReplay), newTxnRig(t, streamedReplay, kfake.ClusterID("other"))
	original.deliver(outboxRows(1))
	copied := message(r.txn.ReceiptsTopic(), "", 0)
	copied.Value = bytes.Join(original.committed(copied.Topic), nil)
	mirror := *r
	mirror.txn.ID = "mirror"
	mirror.deliver([]*kafka.Message{copied})
	r.deliver(outboxRows(1))
	r.wantCommitted(1)
}

func TestKeyIsReopenedInALaterTransactionOfASession(t *testing.T) {
	t.Parallel()
	r, events := newTxnRig(t, polledReplay), outboxRows(1, 2)
	events[0].Key = []byte("other")
	r.deliver(outboxRows(3))
	r.deliverSingly(events)
	r.deliver(outboxRows(2, 3))
	r.wantCommitted(3, 1, 2, 3)
}

func TestEachTransactionOfASessionRecordsItsOwnEventsAndDeadLetters(t *testing.T) {
	t.Parallel()
	for name, window := range map[string]int{"streamed": streamedReplay, "polled": polledReplay} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTxnRig(t, window)
			r.cfg.MaxRequestSize, r.cfg.DeadLetters.Topic = 4096, "dead"
			for session, deliver := range []func([]*kafka.Message){r.deliverSingly, r.deliver} {
				events := outboxRows(1, 2, 3)
				large := events[1]
				large.Value = make([]byte, 2*r.cfg.MaxRequestSize)
				deliver(events)
				for _, m := range events {
					if reason := m.DeadLetterReason(); (reason != "") != (m == large) {
						t.Errorf("session %d: event %d has the dead-letter reason %q", session, m.Position, reason)
					}
				}
			}
			r.wantCommitted(1, 3)
		})
	}
}
