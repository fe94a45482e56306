package relay_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Without a broker a snapshot stays in its middle, and says how far it is.
func TestSnapshotTellsHowFarItIs(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.fill(t, 1, 20_000)
	r.db.Exec(t, `ANALYZE outbox`)
	startBroker := r.later(t)
	r.replication.Snapshot = start.Initial
	run := r.start(t)
	p := run.status(t, "it is in the middle of a snapshot", func(p health.Status) bool { return p.Progress != nil && p.Progress.Events > 0 })
	if s := p.Progress; p.State != health.PhaseSnapshot || s.Done != 1024.0/20_000 || s.Events != 1024 || s.EventsPerSecond <= 0 || s.SecondsLeft <= 0 || s.Since.IsZero() {
		t.Errorf("state %s, snapshot %+v", p.State, *s)
	}
	startBroker()
	run.streaming(t)
	if p := run.Status(); p.Progress != nil {
		t.Errorf("after the snapshot: %+v", *p.Progress)
	}
	run.stop(t)
}

func TestPresentOfAStream(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	run := r.start(t)
	run.streaming(t)
	r.insert(t, "outbox", 1, 2, 3)
	run.reach(t, "outbox_relay_events_total", 3)
	p := run.status(t, "it streams", func(p health.Status) bool { return p.Unacked.Events == 0 && p.State == health.PhaseStreaming })
	if p.Kafka.Problem != "" || p.Progress != nil || !p.Kafka.Connected {
		t.Errorf("got %+v", p)
	}
	if got := run.Status().Topics; len(got) != 1 || got[r.topic].Events != 3 {
		t.Errorf("topics %v", got)
	}
	if d := run.Status().Delays; d.Events != 3 || d.Seconds <= 0 {
		t.Errorf("delays %+v", d)
	}
	events := run.Status().Recent
	if len(events) != 3 || events[0].ID != rowID(3) || events[2].ID != rowID(1) || events[0].Topic != r.topic || events[0].Delay <= 0 {
		t.Errorf("recent events %+v", events)
	}
	run.stop(t)
}

// What was written while no relay ran is a backlog, until it has been read.
func TestBacklogOfAStream(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	first := r.start(t)
	first.streaming(t)
	first.stop(t)
	// The server reads a transaction's WAL before it sends the first row, so a single one would leave nothing unread.
	const transactions, rows = 36, 50 // of 32 kB each
	for range transactions {
		r.db.Exec(t, `INSERT INTO outbox SELECT gen_random_uuid(), 'all', 'k', 'T', pad
			FROM (SELECT jsonb_build_object('pad', string_agg(md5(j::text), '')) FROM generate_series(1, 1000) j) p (pad), generate_series(1, $1::int)`, rows)
	}
	startBroker := r.later(t)
	second := r.start(t)
	p := second.status(t, "it is behind", func(p health.Status) bool { return p.Progress != nil })
	if p.Lag.ReceivedBytes < 32<<20 || p.Progress.Events != 0 {
		t.Errorf("%d bytes, %+v", p.Lag.ReceivedBytes, *p.Progress)
	}
	startBroker()
	second.status(t, "it has caught up", func(p health.Status) bool { // the backlog ends before its last megabytes are read
		return p.Progress == nil && p.Unacked.Events == 0 && p.Kafka.Connected && second.count(t, "outbox_relay_events_total") >= transactions*rows
	})
	if n := second.count(t, "outbox_relay_events_total"); n != transactions*rows {
		t.Errorf("%v events", n)
	}
	second.stop(t)
}
