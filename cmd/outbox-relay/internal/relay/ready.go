package relay

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// silentAfter is how long a stream may bring nothing before it is not called
	// ready: the server is asked for a sign earlier, and answers at once.
	silentAfter = 8 * time.Second
	// retryGrace lets a leader change pass without turning red.
	retryGrace = 5 * time.Second
)

// Ready is what /readyz says: nil only while events would flow.
func (r *Relay) Ready() error {
	if s := r.Status(); !s.Ready {
		return errors.New(s.NotReady)
	}
	return nil
}

// judge decides whether events would flow now. Nothing else makes /readyz red.
func (s *Status) judge(maxAge time.Duration) {
	s.NotStreaming, s.Kafka.Problem = s.notStreaming(), s.notSending()
	problems := []string{s.NotStreaming, s.HeldBack, s.Kafka.Problem}
	if old := age(s.Unacked.Oldest); old > maxAge {
		problems = append(problems, fmt.Sprintf("the oldest unacknowledged event was committed %s ago (ready.max-age is %s)", old.Round(time.Millisecond), maxAge))
	}
	if s.Catalog.Tables != "" {
		problems = append(problems, "new rows may not be relayed: "+s.Catalog.Tables)
	}
	s.NotReady = strings.Join(slices.DeleteFunc(problems, func(p string) bool { return p == "" }), "\n")
	s.Ready = s.NotReady == ""
}

// age is how long ago something was, 0 if it never was.
func age(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(0, time.Since(t))
}

// notStreaming is why no events come from PostgreSQL, "" if they do.
func (s *Status) notStreaming() string {
	silent := age(s.LastReceived)
	switch {
	case s.State == PhaseWaitingForSlot && s.WaitingForPID == 0:
		return fmt.Sprintf("waiting for the lease of %s, which %s has", s.Slot, s.WaitingForApp)
	case s.State == PhaseWaitingForSlot:
		return fmt.Sprintf("waiting for replication slot %q, which pid %d (%s) reads", s.Slot, s.WaitingForPID, s.WaitingForApp)
	case s.State == PhaseSnapshot:
		return "relaying a snapshot; new events follow behind it"
	case s.LastReceived.IsZero() && s.LastError != "":
		return fmt.Sprintf("not streaming (%s): %s", s.State, s.LastError)
	case s.LastReceived.IsZero():
		return fmt.Sprintf("not streaming (%s)", s.State)
	case !s.LostSince.IsZero():
		return "nothing has been relayed since the last failure: " + s.LastError
	case silent > silentAfter:
		return fmt.Sprintf("PostgreSQL has sent nothing for %s", silent.Round(time.Second))
	}
	return ""
}

// notSending is why no events go to Kafka, "" if they would.
func (s *Status) notSending() string {
	k, unacknowledged := &s.Kafka, s.unacknowledged()
	retrying, unanswered := age(k.RetryingSince), age(k.OldestRequest)
	switch {
	case s.RegistryDown(): // first: the brokers get nothing because of it
		return fmt.Sprintf("the schema registry %s has given no ids for %s: %s", s.Registry.Registry, age(s.Registry.Failing).Round(time.Second), s.Registry.LastError)
	case !k.Connected && k.LastError != "":
		return "the brokers are not reachable: " + k.LastError
	case !k.Connected:
		return "no broker is connected"
	case retrying > retryGrace:
		return fmt.Sprintf("the brokers have not acknowledged for %s: %s", retrying.Round(time.Second), k.LastError)
	case unacknowledged > retryGrace:
		text := fmt.Sprintf("the brokers have acknowledged nothing for %s, and %d events wait", unacknowledged.Round(time.Second), s.Unacked.Events)
		if retrying > 0 {
			text += ": " + k.LastError
		}
		return text
	case unanswered > retryGrace:
		return fmt.Sprintf("a broker has not answered for %s while others do", unanswered.Round(time.Second))
	}
	return ""
}

// RegistryDown reports that events wait for the schema registry.
func (s *Status) RegistryDown() bool {
	return s.Registry != nil && age(s.Registry.Failing) > retryGrace
}

// unacknowledged is how long events have been waiting for any acknowledgement at all.
// While a backlog is worked off they are old, but acknowledgements are not.
func (s *Status) unacknowledged() time.Duration {
	if s.Unacked.Events == 0 {
		return 0
	}
	latest := s.Since
	for _, t := range []time.Time{s.Kafka.LastAck, s.Unacked.Oldest} {
		if t.After(latest) {
			latest = t
		}
	}
	return age(latest)
}
