package queue

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// The linger is an hour, of which the reader has used all but a moment. If the producer waited for it again, for a first
// batch, for the rest of a full one or for a receipt, nothing would be confirmed within the test's time.
func TestProducerWaitsOnlyForTheRestOfLinger(t *testing.T) {
	t.Parallel()
	const linger, rest = time.Hour, 300 * time.Millisecond
	for name, test := range map[string]struct {
		records       int
		transactional bool
	}{
		"one batch":       {records: 1},
		"several batches": {records: 5},
		"exactly once":    {records: 5, transactional: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q, w := New(Config{Limits: defaultLimits})
			due := time.Now().Add(rest)
			w.LingerFrom(due.Add(-linger))
			w.Begin(Transaction{Position: 1, Committed: time.Now()})
			for row := range test.records {
				w.TryAdd(Event{Record: &router.Record{Topic: "events", Value: make([]byte, 400)}, Row: row + 1})
			}
			w.Commit(2)
			w.Flush()
			ended := startProducer(t, q, kafka.Config{Linger: linger, BatchSize: 1000}, test.transactional)
			for q.Confirmed() != 2 {
				select {
				case <-w.Room():
				case err := <-ended:
					t.Fatalf("the events were not delivered: %v", err)
				}
			}
			if early := time.Until(due); early > 0 {
				t.Errorf("the events were delivered %s before the end of their linger", early)
			}
		})
	}
}

// startProducer sends the queue's records to an in-process broker, for a minute at most.
func startProducer(t *testing.T, q *Queue, cfg kafka.Config, transactional bool) <-chan error {
	t.Helper()
	transactions := kafka.Transactions{ID: "relay"}
	bootstrap, _ := kafkatest.NewFake(t, 1, []string{"events", "dead", transactions.ReceiptsTopic()})
	cfg.BootstrapServers = strings.Split(bootstrap, ",")
	producer, err := kafka.New(cfg, zerolog.Nop(), unobserved{})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		defer producer.Close() //nolint:errcheck // it fails only while the producer runs
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if transactional {
			ended <- producer.RunTransactional(ctx, q, transactions, kafka.Replay{Boundary: q.Boundary})
		} else {
			ended <- producer.Run(ctx, q)
		}
	})
	return ended
}

// unobserved is a kafka.Observer that counts nothing.
type unobserved struct{}

func (unobserved) Acked(string, int, int) {}
func (unobserved) Sent(string)            {}
func (unobserved) Failure(string)         {}
func (unobserved) Failed(string)          {}
func (unobserved) Rebuilt(string)         {}
func (unobserved) DeadLetter(string)      {}
