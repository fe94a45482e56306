package queue

import (
	"slices"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/receipt"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// Receipts recognize an event by these fields, and must never skip a snapshot row.
func TestReusedMessageHasOnlyTheIdentityOfItsOwnEvent(t *testing.T) {
	t.Parallel()
	q, w := New(Config{Limits: Limits{Records: 1, Bytes: 1 << 20}})
	record := &router.Record{Topic: "t"}
	streamed := Event{
		Record:    record,
		Refusal:   &kafka.Refusal{},
		Row:       3,
		Table:     "outbox",
		Position:  7,
		Origin:    receipt.Origin{Renumbered: 5},
		OutboxRow: OutboxRow{Table: 9, Position: 7},
	}
	for _, step := range []struct {
		transaction Transaction
		event       Event
	}{
		{Transaction{Position: 10, Committed: time.Unix(1, 0)}, streamed},
		{Transaction{Position: 20}, Event{Record: record}},
	} {
		w.Begin(step.transaction)
		w.TryAdd(step.event)
		w.Commit(step.transaction.Position + 1)
		w.Flush()
		taken := take(q, 1)
		m := taken[0]
		got := Event{Record: record, Refusal: m.Refused, Row: m.Row, Table: m.Table, Position: m.Position, Origin: m.Origin, OutboxRow: RowOf(m)}
		if got != step.event || m.LSN != step.transaction.Position {
			t.Errorf("got %+v at LSN %d, want %+v", got, m.LSN, step)
		}
		q.Acked(taken)
	}
}

func TestShutdownAccountsForEveryRecord(t *testing.T) {
	t.Parallel()
	const records = 3
	q, w := begun(defaultLimits)
	fill(w, "t", 1, records)
	w.Close()
	for sent := range records {
		if q.Closed() {
			t.Fatalf("the producer may stop after %d of %d records", sent, records)
		}
		inFlight := take(q, 1)
		if acked, unacked := q.Counts(); acked != sent || unacked != records-sent || readable(q.Drained()) {
			t.Fatalf("after %d acknowledgements, the queue is drained or counts %d acknowledged and %d unacknowledged records", sent, acked, unacked)
		}
		q.Acked(inFlight)
	}
	if !q.Closed() || !readable(q.Drained()) {
		t.Error("the queue is not drained after the last acknowledgement")
	}
}

// The relay exits with 0 only if its successor resumes at this position or later.
func TestEventsEndCoversEveryEventAndNoEmptyTransaction(t *testing.T) {
	t.Parallel()
	_, w := begun(defaultLimits)
	fill(w, "t", 1, 1)
	if got := w.EventsEnd(); got < 200 {
		t.Errorf("the events of an open transaction end at %d, before its commit", got)
	}
	w.Commit(200)
	w.Begin(Transaction{})
	w.Commit(300)
	if got := w.EventsEnd(); got != 200 {
		t.Errorf("the events end at %d, want 200", got)
	}
}

func TestProducerStopsWithoutTheLeaseAndWakesWhenItIsRenewed(t *testing.T) {
	t.Parallel()
	leased := false
	q, _ := New(Config{Limits: defaultLimits, MaySend: func() bool { return leased }})
	if q.MaySend() {
		t.Error("the producer may send without the lease")
	}
	leased = true
	if q.WakeIfFenced(); !readable(q.Ready()) || !q.MaySend() {
		t.Error("the producer does not resume with the lease")
	}
}

func TestProducerIsWokenUntilItHasTakenEveryRecord(t *testing.T) {
	t.Parallel()
	q, w := begun(defaultLimits)
	for left := fill(w, "t", 1, 5); left > 0; left -= len(take(q, 2)) {
		if !readable(q.Ready()) {
			t.Fatalf("the producer sleeps while %d records wait", left)
		}
	}
	if readable(q.Ready()) {
		t.Error("an empty queue keeps the producer awake")
	}
}

// Otherwise, a checkpoint could cover the row without listing it, and the pruner would delete it.
func TestDeadLetterIsReportedBeforeItsPositionIsConfirmed(t *testing.T) {
	t.Parallel()
	q, w := begun(defaultLimits)
	var reported []OutboxRow
	q.cfg.OnDeadLetter = func(table uint32, position int64) {
		reported = append(reported, OutboxRow{Table: table, Position: position})
		if got := q.Confirmed(); got != 100 {
			t.Errorf("position %d was confirmed before the dead letter was reported", got)
		}
	}
	record, refusal := &router.Record{Topic: "events"}, &kafka.Refusal{Reason: "UNROUTABLE"}
	dead := []OutboxRow{{Table: 9, Position: 0}, {Table: 9, Position: 2}}
	w.TryAdd(Event{Record: record, OutboxRow: OutboxRow{Table: 9, Position: 1}})
	w.TryAdd(Event{Record: record, Refusal: refusal}) // a logical message has no row
	for _, row := range dead {
		w.TryAdd(Event{Record: record, Refusal: refusal, OutboxRow: row})
	}
	w.Commit(200)
	w.Close()
	var cfg kafka.Config
	cfg.DeadLetters.Topic = "dead"
	if err := <-startProducer(t, q, cfg, false); err != nil || !slices.Equal(reported, dead) {
		t.Errorf("the rows %v were reported, want %v (error: %v)", reported, dead, err)
	}
}
