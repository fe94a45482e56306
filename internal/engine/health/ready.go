package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

const (
	// maxSilence is how long PostgreSQL may send nothing. An idle source requests a
	// response sooner than that.
	maxSilence = 8 * time.Second
	// retryGrace lets a partition leader election pass without affecting readiness.
	retryGrace = 5 * time.Second
)

// Evaluate returns s with its verdicts filled in, including those in its map of topics. A relay is ready only while
// new events would reach Kafka. It depends only on its arguments, and is the only rule behind /readyz and /availablez.
func Evaluate(s Status, maxAge time.Duration) Status {
	if s.State == PhaseWaitingForSlot || s.State == PhaseEnded { // another process continues it
		s.Activity = nil
	}
	s.NotStreaming, s.Kafka.Problem = s.readProblem(), s.sendProblem()
	s.Behind = s.behindProblem(maxAge)
	problems := []string{s.Behind, s.NotStreaming, s.HeldBack, s.Kafka.Problem}
	if s.Unacked.Full && s.Kafka.Problem != "" {
		problems = append(problems, fmt.Sprintf("the queue is full with %d unacknowledged events (max.queue.size, max.queue.size.in.bytes), "+
			"so all topics are paused", s.Unacked.Events))
	}
	s.Late = s.lateProblem(maxAge)
	problems = append(problems, s.Late)
	if s.Catalog.Tables != "" {
		problems = append(problems, "new rows may not be relayed: "+s.Catalog.Tables)
	}
	s.problems = slices.DeleteFunc(problems, func(p string) bool { return p == "" })
	s.NotReady, s.Ready = strings.Join(s.problems, "\n"), len(s.problems) == 0
	if !s.Ready && s.Activity != nil && s.NotStreaming != s.Activity.String() {
		s.NotReady += "\nthe relay is " + s.Activity.String()
	}
	s.NotAvailable = s.availabilityProblem(maxAge)
	s.Available = s.NotAvailable == ""
	s.markStuckTopics()
	return s
}

// OnlyProblemIs reports that a relay is not ready for this reason, and for no other.
func (s *Status) OnlyProblemIs(problem string) bool {
	return slices.Equal(s.problems, []string{problem})
}

// lateProblem returns why events are later than maxAge, or "".
func (s *Status) lateProblem(maxAge time.Duration) string {
	if age := s.age(s.Unacked.Oldest); age > maxAge {
		return fmt.Sprintf("the oldest unacknowledged event was committed %s ago (ready.max-age is %s)", age.Round(time.Millisecond), maxAge)
	}
	return s.longSnapshotProblem(maxAge)
}

// longSnapshotProblem is lateProblem for a polled snapshot. Its rows have no age, and the new events after them are not read yet.
func (s *Status) longSnapshotProblem(maxAge time.Duration) string {
	if a := s.Activity; a != nil && a.Kind == source.SendingExistingRows && s.State == PhaseStreaming && s.age(a.Since) > maxAge {
		return fmt.Sprintf("new events may have been waiting for up to %s (ready.max-age is %s)", s.age(a.Since).Round(time.Second), maxAge)
	}
	return ""
}

// readProblem returns why no events are read from PostgreSQL, or "".
func (s *Status) readProblem() string {
	inactive := "not streaming"
	if s.Mode == progress.Polls {
		inactive = "not polling"
	}
	phase := string(s.State)
	if s.State == PhaseStreaming { // the phase lasts while a session closes
		phase = "between sessions"
	}
	switch {
	case s.State == PhaseWaitingForSlot && s.Unreachable != "":
		return "standby: " + s.Unreachable
	case s.State == PhaseWaitingForSlot && s.WaitingForPID == 0:
		return fmt.Sprintf("standby: waiting for the lease of %s, held by %s", s.Slot, s.WaitingForApp)
	case s.State == PhaseWaitingForSlot:
		return fmt.Sprintf("standby: waiting for replication slot %q, held by pid %d (%s)", s.Slot, s.WaitingForPID, s.WaitingForApp)
	case s.State == PhaseSnapshot && s.Activity != nil:
		return s.Activity.String()
	case s.State == PhaseSnapshot: // of a resend
		return "relaying a snapshot; new events follow after it"
	case s.LastReceived.IsZero() && s.LastError != "" && (s.ExitCode != 0 || !s.LostSince.IsZero()):
		return fmt.Sprintf("%s (%s): %s", inactive, phase, s.LastError)
	case s.LastReceived.IsZero(), s.State == PhaseStopping:
		return fmt.Sprintf("%s (%s)", inactive, phase)
	case !s.LostSince.IsZero() && s.HeldBack == "": // otherwise that is the reason, and the failure is over
		return "nothing has been relayed since the last failure: " + s.LastError
	case s.Silent():
		return fmt.Sprintf("PostgreSQL has sent nothing for %s", s.age(s.LastReceived).Round(time.Second))
	case s.sendingStopped && s.Unreachable == "":
		return inactive + " (between sessions)"
	}
	return s.Unreachable
}

// behindProblem covers the events that have not been received, whose age is unknown. It returns "" if the relay
// is not ready for a reason that also leaves WAL unread, so that PostgreSQL is not blamed for that.
func (s *Status) behindProblem(maxAge time.Duration) string {
	age := s.age(s.UnreceivedSince)
	if age <= maxAge || s.HeldBack != "" || s.Kafka.Problem != "" || s.age(s.Unacked.Oldest) > maxAge {
		return ""
	}
	return fmt.Sprintf("WAL that PostgreSQL wrote %s ago has not been received (ready.max-age is %s); the server is probably decoding "+
		"a large transaction or a backlog, which may be of other tables. Do not restart the relay, because the decoding would start again; "+
		"see docs/runbook.md#bulk-jobs", age.Round(time.Second), maxAge)
}

// sendProblem returns why events do not reach Kafka, or "".
func (s *Status) sendProblem() string {
	if s.State != PhaseStreaming && s.State != PhaseSnapshot && s.State != PhaseStopping {
		return "" // the producer runs only during a session
	}
	k := &s.Kafka
	retrying, stalled, unanswered := s.age(k.RetryingSince), s.stalledFor(), s.age(k.OldestRequest)
	switch {
	case s.RegistryDown(): // first, because it also keeps the brokers from acknowledging
		return fmt.Sprintf("the schema registry %s has been unavailable for %s: %s",
			s.Registry.Registry, s.age(s.Registry.Failing).Round(time.Second), s.Registry.LastError)
	case !k.Connected && k.LastError != "":
		return "the brokers are not reachable: " + k.LastError
	case !k.Connected:
		return "no broker is connected"
	case retrying > retryGrace && s.Unreachable == "": // without the lease, nothing is retried, and the error may be outdated
		return fmt.Sprintf("the brokers have not acknowledged for %s: %s", retrying.Round(time.Second), k.LastError)
	case stalled > retryGrace && s.age(k.ThrottledUntil) < retryGrace && !k.ThrottledUntil.IsZero():
		return fmt.Sprintf("Kafka is throttling the relay because it exceeds a quota, and %d events are waiting; "+
			"raise the quota of this user or client.id", s.Unacked.Events)
	case stalled > retryGrace:
		problem := fmt.Sprintf("the brokers have acknowledged nothing for %s, and %d events are waiting", stalled.Round(time.Second), s.Unacked.Events)
		if retrying > 0 {
			problem += ": " + k.LastError
		}
		return problem
	case unanswered > retryGrace:
		return fmt.Sprintf("one broker has not responded for %s", unanswered.Round(time.Second))
	}
	return ""
}

// Silent reports that PostgreSQL has stopped responding to a running session.
func (s *Status) Silent() bool { return s.age(s.LastReceived) > maxSilence }

// RegistryDown reports that events are waiting for the schema registry.
func (s *Status) RegistryDown() bool {
	return s.Registry != nil && !s.Registry.Failing.IsZero() && max(s.age(s.Registry.Failing), s.stalledFor()) > retryGrace
}

// stalledFor returns how long events have waited without any acknowledgement. While a
// backlog drains, the events are old but the acknowledgements are recent.
func (s *Status) stalledFor() time.Duration {
	if s.Unacked.Events == 0 || s.Unreachable != "" { // without the lease, nothing is sent
		return 0
	}
	return s.age(slices.MaxFunc([]time.Time{s.Since, s.Kafka.LastAck, s.Unacked.Oldest}, time.Time.Compare))
}
