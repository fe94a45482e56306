package source

import (
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// Verdict is the result of Assess. Startup fails with Blocker, -check prints every problem, and
// -setup fails if one would leave events unsent.
type Verdict struct {
	Action Action
	// Problems are ordered by their effect, the gravest first, and then as the relay would meet them.
	Problems []Problem
	// Stream is how the relay would begin to stream. It is nil if it would not, or if that is unknown.
	Stream *StreamPlan
	// Deleting is set if a writer seems to delete its rows right after their INSERT. Nothing may then recommend polling or slot recovery.
	Deleting *progress.Deleting
	// Adviser chooses the remedy to print for each problem.
	Adviser Adviser
}

// StreamPlan is the result of start.Plan, with the configuration that it applies to.
type StreamPlan struct {
	Config   start.Config
	Steps    []start.Step
	Decision start.Decision
}

// Problem is something that is not as the relay needs it.
type Problem struct {
	Subject Subject
	Effect  Effect
	Err     error
}

// Subject is what a problem is about. It is one of these constants or of start.Subjects, and -check
// uses it as the name of a finding.
type Subject string

// The subjects that Assess and its callers name.
const (
	AboutConnection  Subject = "connection"
	AboutDeletedRows Subject = "deleted_rows"
	AboutFunction    Subject = "function"
	AboutMode        Subject = "mode"
	AboutProgress    Subject = "progress"
	AboutPolling     Subject = "polling"
	AboutFailover    Subject = "failover"
	AboutReplication Subject = "replication"
	AboutPublication Subject = "publication"
	AboutSlot        Subject = "slot"
	AboutTable       Subject = "table"

	AboutSynchronousStandbys Subject = "synchronous_standby_names"
)

// Effect is what a problem does to the relay. Only Blocks stops a start; the others are tolerated.
type Effect int

// The effects, the gravest first.
const (
	// Blocks ends the start. The relay exits, or retries if the error is transient.
	Blocks Effect = iota
	// Withholds lets the relay start, but it leaves events unread, or exits at that table's next row or at a takeover.
	Withholds
	// KeepsPolling lets the relay deliver, but only by polling, although replication is requested.
	KeepsPolling
	// Incomplete lets the relay stream, but new rows of some table do not reach it.
	Incomplete
	// Untracked lets the relay stream without storing its progress.
	Untracked
	// Unprotected lets the relay stream, but a lost slot could not be recovered.
	Unprotected
	// Risky lets the relay run as asked, but that may lose events or harm another program. It rests on a guess.
	Risky
	// Harmless changes nothing about delivery.
	Harmless
)

// Blocker returns the error with which a start fails, or nil.
func (v *Verdict) Blocker() error { return v.first(Blocks) }

// Failure returns the error that determines the exit code of -check, or nil. Besides a blocker, that is a
// problem with which the relay would run, but not as it was asked to.
func (v *Verdict) Failure() error { return v.first(KeepsPolling) }

// About returns the gravest problem with a subject, or nil.
func (v *Verdict) About(subject Subject) error {
	for _, p := range v.Problems {
		if p.Subject == subject {
			return p.Err
		}
	}
	return nil
}

// Fails reports whether -check treats the problem as an error.
func (p Problem) Fails() bool { return p.Effect <= KeepsPolling }

func (v *Verdict) first(mildest Effect) error {
	if len(v.Problems) == 0 || v.Problems[0].Effect > mildest {
		return nil
	}
	return v.Problems[0].Err
}
