package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/cmd/internal/daemon"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
)

// What ends the relay. Before the server has let this process in, whatever only somebody
// can change does. After that a relay that has worked keeps working: only events that are
// missing, or about to be skipped, and an event that can never be sent end it. All else
// makes /readyz red and is tried again.

// stuckError is about the event at hand: no later try gets past it. What came before is
// still to be delivered.
type stuckError struct{ error }

func (e *stuckError) Unwrap() error { return e.error }

// refuse ends a session that could go on, before the event at hand.
func refuse(err error) error { return &stuckError{err} }

// ends reports whether no further try of this process can help.
func (r *Relay) ends(err error) bool {
	class := replication.ClassOf(err)
	return errors.As(err, new(*stuckError)) || class == replication.Human && errors.As(err, new(*replication.Problem)) ||
		!r.letIn && class != replication.Transient
}

// ExitCode is what a process ends with that an error keeps from starting, or has ended.
func ExitCode(err error) int { return daemon.Code(classed(err)) }

// classed says who can mend an error of the brokers or the registry, for a start and a check alike.
// Those of PostgreSQL have their class.
func classed(err error) error {
	var config *kafka.ConfigError
	switch {
	case errors.As(err, &config) && config.Refused:
		return replication.Refused.Problem("kafka", "%w", err)
	case errors.As(err, &config):
		return replication.Configuration.Problem("kafka", "%w", err)
	case errors.As(err, new(*registry.DeniedError)):
		return replication.Refused.Problem("schema_registry", "%w", err)
	case errors.As(err, new(*registry.RefusedError)):
		return replication.Human.Problem("record", "%w", err)
	}
	return err
}

// incomplete says what a stop has left undone. Trouble that has left nothing is none.
func incomplete(unacked int, err error) error {
	switch {
	case unacked > 0:
		return daemon.Unconfirmed(fmt.Errorf("stopped with %d events unacknowledged: %w", unacked, err))
	case errors.Is(err, errUnconfirmed),
		errors.Is(err, errShutdownTimeout): // in the middle of a transaction whose end did not come
		return daemon.Unconfirmed(err)
	}
	return nil
}

var errUnconfirmed = errors.New("stopped, but PostgreSQL has not answered when it was told the last position: events that it does not know to be relayed are sent again at the next start")

// unconfirmed judges the failure of the last words to the server. It may only be busy: if
// it has not been told of any event, it can forget none.
func unconfirmed(err error, h *handler) error {
	late := errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
	if late && h.relayed {
		return fmt.Errorf("%w: slot %q, position %s: %w", errUnconfirmed, h.slot, h.Confirmed(), err)
	}
	return err
}

// recovery returns what the reader calls from time to time, until it reports that the session
// relays: the confirmed position has moved, or nothing waits. One that only opens proves
// nothing, for the server may fail at the same place each time.
func (r *Relay) recovery(began replication.Position) func(confirmed pglogrepl.LSN) bool {
	end := r.end
	return func(confirmed pglogrepl.LSN) bool {
		if confirmed <= began.Confirmed && confirmed < end {
			return false
		}
		r.state.note(func(c *Course) { c.LostSince = time.Time{} })
		r.lost.Recovered()
		return true
	}
}

// tolerate makes dead letters of events that can never be sent.
const tolerate = "send such events to a dead-letter topic with -errors.tolerance all -errors.deadletterqueue.topic.name TOPIC; "

// wayOut is what can be done about an event that can never be sent: it is given up alone,
// or with the rest of its transaction. slot is "" if there is none.
func wayOut(before, slot string, at Place, id []byte) string {
	out := ". Other ways out: " + before + "give this one up by starting once with " + skipOptions(at, id)
	if slot == "" {
		return out
	}
	return out + "; or " + replication.GiveUpTransaction(slot, at.LSN)
}

// brokerProblem classes what the producer gave up with. It tells a ConfigError only of
// brokers that have never let it in.
func brokerProblem(slot string, err error) error {
	var record *kafka.RecordError
	switch {
	case errors.As(err, &record):
		m, way := record.Message, tolerate
		if record.DeadLetter() {
			way = "" // it is one
		}
		return refuse(replication.Human.Problem("record", "%w%s", err, wayOut(way, slot, Place{pglogrepl.LSN(m.LSN), m.Row}, bytes.Trim(m.ID(), `"`))))
	case errors.As(err, new(*kafka.ConfigError)):
		return refuse(classed(err))
	}
	return err
}
