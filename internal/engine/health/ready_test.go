package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

func TestReadiness(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	ago := func(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }
	stall := func(s *Status) { s.Unacked, s.Kafka.LastAck = Unacked{Events: 7, Oldest: ago(9)}, ago(9) }
	tests := []struct {
		name   string
		change func(*Status)
		want   []string // a part of each line of /readyz
	}{
		{"idle", func(s *Status) { s.Kafka.LastAck = ago(900) }, nil},
		{"draining a backlog", func(s *Status) { s.Unacked = Unacked{Events: 7, Full: true, Oldest: ago(30)} }, nil},
		{"leader election", func(s *Status) { s.Kafka.RetryingSince = ago(2) }, nil},
		{"late", func(s *Status) { s.Unacked = Unacked{Events: 7, Oldest: ago(61)} }, []string{"ready.max-age"}},
		{"recent WAL is unreceived", func(s *Status) { s.UnreceivedSince = ago(59) }, nil},
		{"bulk job", func(s *Status) { s.UnreceivedSince = ago(61) }, []string{"large transaction"}},
		{"bulk job without keepalives", func(s *Status) { s.UnreceivedSince, s.LastReceived = ago(61), ago(9) }, []string{"large transaction", "sent nothing"}},
		{"Kafka leaves WAL unread", func(s *Status) { s.UnreceivedSince, s.Kafka.RetryingSince = ago(61), ago(70) }, []string{"not acknowledged"}},
		{"stalled", stall, []string{"acknowledged nothing for 9s"}},
		{"throttled", func(s *Status) {
			stall(s)
			s.Kafka.ThrottledUntil = ago(-3)
		}, []string{"exceeds a quota"}},
		{"one broker hangs", func(s *Status) { s.Kafka.OldestRequest = ago(6) }, []string{"one broker"}},
		{"blocked topic", func(s *Status) { s.Kafka.RetryingSince = ago(6) }, []string{"not acknowledged for 6s"}},
		{"blocked topic fills the queue", func(s *Status) { s.Kafka.RetryingSince, s.Unacked.Full = ago(6), true }, []string{"not acknowledged", "all topics are paused"}},
		{"registry outage", func(s *Status) {
			stall(s)
			s.Registry = &registry.Status{Failing: ago(9)}
		}, []string{"schema registry"}},
		{"standby", func(s *Status) { s.State, s.Kafka.Connected = PhaseWaitingForSlot, false }, []string{"standby: waiting for the lease"}},
		{"poller connects", func(s *Status) { s.State, s.Mode, s.LastReceived = PhaseConnecting, progress.Polls, time.Time{} }, []string{"not polling"}},
		{"reconnected without progress", func(s *Status) { s.LostSince = ago(1) }, []string{"since the last failure"}},
		{"silent server", func(s *Status) { s.LastReceived = ago(9) }, []string{"sent nothing for 9s"}},
		{"expired lease", func(s *Status) {
			stall(s)
			s.Unreachable = "sending is paused"
		}, []string{"sending is paused"}},
		{"cut-off standby", func(s *Status) { s.State, s.Unreachable = PhaseWaitingForSlot, "no response" }, []string{"standby: no response"}},
		{"paused reader", func(s *Status) { s.HeldBack = "paused" }, []string{"paused"}},
		{"unpublished table", func(s *Status) { s.Catalog.Tables = "unpublished" }, []string{"unpublished"}},
		{"shutting down", func(s *Status) { s.State = PhaseStopping }, []string{"stopping"}},
	}
	for _, test := range tests {
		s := Status{At: now, Session: Session{State: PhaseStreaming, Since: ago(3600)}}
		s.LastReceived, s.Kafka.Status = now, kafka.Status{Connected: true, LastAck: now}
		test.change(&s)
		s = Evaluate(s, time.Minute)
		if lines := slices.Collect(strings.Lines(s.NotReady)); s.Ready != (test.want == nil) || !slices.EqualFunc(lines, test.want, strings.Contains) {
			t.Errorf("%s: ready is %t with %q, want %q", test.name, s.Ready, lines, test.want)
		}
	}
}
