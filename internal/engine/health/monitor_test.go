package health

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func TestHeartbeatsAdvanceLastAckButDoNotHideAStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		limits := queue.Limits{Records: 10, Bytes: 1 << 20}
		monitor := NewMonitor(NewMetrics(prometheus.NewRegistry(), "s", DefaultMaxTopics), limits, time.Hour)
		events, writer := queue.New(queue.Config{Limits: limits, Start: 1})
		monitor.SetQueue(events)
		monitor.Enter(PhaseStreaming)
		lastEvent := time.Now()
		beat := func() Status {
			now := <-time.After(time.Minute)
			monitor.HeartbeatAcked("beats", now)
			status := monitor.Status(Components{Source: source.Status{LastReceived: now}, Kafka: kafka.Status{Connected: true, LastAck: lastEvent}})
			if !status.Kafka.LastAck.Equal(now) {
				t.Errorf("last acknowledgement at %v, want the heartbeat's at %v", status.Kafka.LastAck, now)
			}
			return status
		}
		if status := beat(); !status.Ready || status.Acked() != 0 {
			t.Errorf("idle: not ready for %q, %d events", status.NotReady, status.Acked())
		}
		writer.Begin(queue.Transaction{Position: 2, Committed: time.Now()})
		writer.TryAdd(queue.Event{Record: &router.Record{Topic: "orders"}, Row: 1})
		writer.Commit(3)
		writer.Flush()
		if beat().Ready {
			t.Error("ready although no event was acknowledged for a minute")
		}
	})
}

func TestMaxDelayIsThatOfTheSlowestEventSinceTheLastCall(t *testing.T) {
	t.Parallel()
	monitor := NewMonitor(NewMetrics(prometheus.NewRegistry(), "s", DefaultMaxTopics), queue.Limits{}, time.Hour)
	now := time.UnixMilli(1_800_000_000_000)
	acknowledge := func(delays ...time.Duration) {
		var done []*kafka.Message
		for _, delay := range delays {
			done = append(done, &kafka.Message{Committed: now.Add(-delay).UnixMicro()})
		}
		monitor.Acked(done, now)
	}
	acknowledge(9*time.Millisecond, 201*time.Millisecond, 9*time.Millisecond)
	acknowledge(9 * time.Millisecond)
	if first, second := monitor.TakeMaxDelay(), monitor.TakeMaxDelay(); first != 201*time.Millisecond || second != 0 {
		t.Errorf("the maximum is %s, and then %s", first, second)
	}
}

func TestEventsThatWaitBeforeTheQueueEndReadiness(t *testing.T) {
	t.Parallel()
	for name, stall := range map[string]func(*Components){
		"paused pipeline":  func(c *Components) { c.Paused = errors.New("a published table is not listed") },
		"held transaction": func(c *Components) { c.Source.OldestHeld = time.Now().Add(-time.Hour) },
	} {
		synctest.Test(t, func(t *testing.T) {
			m := NewMonitor(NewMetrics(prometheus.NewRegistry(), "slot", DefaultMaxTopics), queue.Limits{}, time.Minute)
			m.Enter(PhaseStreaming)
			var c Components
			c.Source.LastReceived, c.Kafka.Connected = time.Now(), true
			if status := m.Status(c); !status.Ready {
				t.Fatalf("a healthy relay is not ready: %s", status.NotReady)
			}
			if stall(&c); m.Status(c).Ready {
				t.Errorf("the relay is ready with a %s", name)
			}
		})
	}
}
