package kafka_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	eventsTopic = "events"

	// The values of Replay.Window.
	streamedReplay = 0
	polledReplay   = 1000
)

// txnRig runs one transactional producer after another, as the relays of one deployment do.
type txnRig struct {
	*cluster
	t      *testing.T
	cfg    kafka.Config
	txn    kafka.Transactions
	window int
}

func newTxnRig(t *testing.T, window int, opts ...kfake.Opt) *txnRig {
	t.Helper()
	txn := kafka.Transactions{ID: "relay", Timeout: 2 * deadline}
	c := newCluster(t, append(opts, kfake.SeedTopics(1, eventsTopic, txn.ReceiptsTopic()))...)
	cfg := c.config()
	cfg.RequestTimeout = deadline
	return &txnRig{cluster: c, t: t, cfg: cfg, txn: txn, window: window}
}

// outboxRows returns events of one key, each in a source transaction of its own. An event's value is its position.
func outboxRows(positions ...int) (events []*kafka.Message) {
	for _, position := range positions {
		m := message(eventsTopic, "key", position)
		m.Txn, m.Row, m.Table, m.Position = uint64(position), 1, "outbox", uint64(position)
		events = append(events, m)
	}
	return events
}

// try runs a new producer until the events are committed or it fails. It returns the number of acknowledged events.
func (r *txnRig) try(events []*kafka.Message) (acked int, err error) {
	src, count := newSource(events...), uint64(len(events))
	src.close()
	err = r.run(src, func() (uint64, uint64, bool) { return count, count, true })
	return len(src.ackedMessages()), err
}

func (r *txnRig) run(src *source, boundary func() (complete, produced uint64, full bool)) error {
	return newRig(r.t, r.cfg).RunTransactional(wait.Context(r.t, deadline), src, r.txn, kafka.Replay{Boundary: boundary, Window: r.window})
}

func (r *txnRig) deliver(events []*kafka.Message) {
	r.t.Helper()
	if acked, err := r.try(events); err != nil || acked != len(events) {
		r.t.Fatalf("%d of %d events are acknowledged: %v", acked, len(events), err)
	}
}

// deliverSingly commits each event in its own Kafka transaction, all in one session.
func (r *txnRig) deliverSingly(events []*kafka.Message) {
	r.t.Helper()
	src, given := newSource(events[0]), 1
	src.onAcked = func([]*kafka.Message) {
		if given == len(events) {
			src.close()
			return
		}
		src.give(events[given])
		given++
	}
	err := r.run(src, func() (uint64, uint64, bool) { return uint64(given), uint64(given), false })
	if acked := len(src.ackedMessages()); err != nil || acked != len(events) {
		r.t.Fatalf("%d of %d events are acknowledged: %v", acked, len(events), err)
	}
}

func (r *txnRig) wantFailure(events []*kafka.Message) {
	r.t.Helper()
	if acked, err := r.try(events); err == nil || errors.Is(err, context.DeadlineExceeded) || acked > 0 {
		r.t.Fatalf("%d events are acknowledged and the error is %v, want only an error", acked, err)
	}
}

// committed returns the values that a read_committed consumer sees. No transaction may be open.
func (r *txnRig) committed(topic string) (values [][]byte) {
	r.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(r.Addrs()...), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		r.t.Fatal(err)
	}
	defer client.Close()
	ctx := wait.Context(r.t, deadline)
	for next, end := 0, r.end(topic); next < end; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			r.t.Fatalf("read offset %d of %s: %v", next, topic, err)
		}
		for _, record := range fetches.Records() {
			next = int(record.Offset) + 1
			if !record.Attrs.IsControl() {
				values = append(values, record.Value)
			}
		}
	}
	return values
}

func (r *txnRig) wantCommitted(positions ...int) {
	r.t.Helper()
	got := r.committed(eventsTopic)
	if !slices.EqualFunc(got, outboxRows(positions...), func(value []byte, m *kafka.Message) bool { return bytes.Equal(value, m.Value) }) {
		r.t.Errorf("consumers see %s, want %v", got, positions)
	}
}

// rejectProduce fails the next produce requests for a topic. It returns the number of rejections that remain.
func (r *txnRig) rejectProduce(topic string, code *kerr.Error, times int32) *atomic.Int32 {
	left := new(atomic.Int32)
	left.Store(times)
	r.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		r.KeepControl()
		if !producesTo(req, topic) || left.Load() == 0 {
			return nil, nil, false
		}
		left.Add(-1)
		response := refusal(req, code.Code)
		response.Topics[0].Topic = topic
		return response, nil, true
	})
	return left
}

func producesTo(req kmsg.Request, topic string) bool {
	return slices.ContainsFunc(req.(*kmsg.ProduceRequest).Topics, func(t kmsg.ProduceRequestTopic) bool { return t.Topic == topic })
}
