package source

import (
	"errors"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/queue"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// After a restore, the WAL ends before the position that an earlier session received.
func TestLagIgnoresEarlierSessions(t *testing.T) {
	t.Parallel()
	var b board
	b.view.slotSample = &start.Sample{Facts: &start.Facts{End: 500, Slot: &dbstate.Slot{ConfirmedFlushLSN: 100}}}
	before, _ := queue.New(queue.Config{Start: 9000})
	b.attach(new(stream), Consumer{Delivery: before})
	b.detach()
	if got := b.view.unreadWAL(); got != 400 {
		t.Errorf("between sessions, the lag is %d, want 400", got)
	}
	after, _ := queue.New(queue.Config{Start: 200})
	b.attach(new(stream), Consumer{Delivery: after})
	if got := b.view.unreadWAL(); got != 300 {
		t.Errorf("in the next session, the lag is %d, want 300", got)
	}
}

// Behind a bulk job, the server sends keepalives and the queue is empty, so nothing else ends readiness.
func TestStatusReportsWALUntilTheStreamHasReceivedIt(t *testing.T) {
	t.Parallel()
	const walEnd = 500
	m, delivery := &Manager{board: new(board)}, new(stuckDelivery)
	m.board.attach(stalledReader{}, Consumer{Delivery: delivery})
	for range 2 {
		m.board.update(func(v *view) {
			v.slotSample = &start.Sample{Facts: &start.Facts{End: walEnd, Slot: &dbstate.Slot{ConfirmedFlushLSN: 100}}}
			v.markWAL()
		})
	}
	if m.Status().UnreceivedSince.IsZero() {
		t.Error("the status omits WAL that two samples have found unreceived")
	}
	delivery.received.Store(walEnd)
	if since := m.Status().UnreceivedSince; !since.IsZero() {
		t.Errorf("the stream has caught up, but WAL is unreceived since %v", since)
	}
}

// The source itself looks healthy then, so nothing else ends readiness.
func TestStatusReportsUnrelayedTablesUnlessTheSamplePredatesTheSession(t *testing.T) {
	t.Parallel()
	problem, opened := errors.New("the outbox is not relayed"), time.Now()
	for sinceOpen, want := range map[time.Duration]string{time.Second: problem.Error(), -time.Second: ""} {
		at := opened.Add(sinceOpen)
		for _, v := range []view{
			{mode: progress.Streams, openedAt: opened, slotSample: &start.Sample{At: at, Facts: &start.Facts{Slot: new(dbstate.Slot)}, Tables: problem}},
			{mode: progress.Polls, openedAt: opened, tableSample: &polling.Sample{At: at, Setup: problem}},
		} {
			m := &Manager{board: &board{view: v}}
			if got := m.Status().Catalog.Tables; got != want {
				t.Errorf("%s, sampled %v after the session began: got %q, want %q", v.mode, sinceOpen, got, want)
			}
		}
	}
}
