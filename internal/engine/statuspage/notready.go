package statuspage

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// notReady describes a relay that fails /readyz and is not a standby.
func notReady(v *health.Status) Words {
	if isOnlyWorking(v) {
		return working(v)
	}
	w, isPhase := phase(v)
	if !isPhase {
		w = fault(v)
		w.Tone, w.Reason = Bad, v.NotReady
		return withActivity(w, v)
	}
	w.Tone = Wait
	if !v.OnlyProblemIs(v.NotStreaming) { // the title covers only that reason
		w.Reason = v.NotReady
	}
	return withActivity(w, v)
}

// phase describes a relay that is not ready for a reason that ends by itself. It returns false after a fault.
func phase(v *health.Status) (Words, bool) {
	switch {
	case v.State == health.PhaseStopping:
		return Words{Title: "Stopping.", Detail: waiting(v)}, true
	case v.Searching:
		return Words{
			Title:  "Searching the slot for deleted rows.",
			Detail: "A slot recovery follows. PostgreSQL must first decode the waiting WAL, and a restart would make it begin again.",
		}, true
	case isConnectingToKafka(v):
		return Words{Title: "Connecting to Kafka.", Detail: waiting(v)}, true
	case !v.OnlyProblemIs(v.NotStreaming), v.Unreachable != "":
		return Words{}, false
	case !v.LostSince.IsZero(), v.Silent(), isSlotLost(v):
		return Words{}, false
	}
	// The first connection, or the moment between two sessions.
	w := Words{Title: "Connecting to PostgreSQL.", Detail: "This relay delivers no events until it is connected."}
	if v.At.Sub(v.Since) > startupTime {
		w.Advice = sentences("If this lasts, read the warnings below.", runbookNotReady.see())
	}
	return w, true
}

// isConnectingToKafka reports that a new session has had neither a response nor an error from the brokers.
func isConnectingToKafka(v *health.Status) bool {
	return v.Kafka.Problem != "" && !v.Kafka.Connected && v.Kafka.LastError == "" && v.At.Sub(v.Since) < startupTime
}

// isSlotLost leaves out a relay that replaces the slot itself, by a recovery or a snapshot.
func isSlotLost(v *health.Status) bool {
	return v.Catalog.Slot == source.LabelLost && v.Recovery == nil && v.State != health.PhaseSnapshot
}

// fault names the most specific cause among the reasons of /readyz, and the next step.
func fault(v *health.Status) Words {
	switch {
	case isSlotLost(v):
		return Words{
			Title:  "The slot is lost.",
			Detail: fmt.Sprintf("PostgreSQL has invalidated it (%s), so events may be missing in Kafka.", v.Catalog.Lost),
			Advice: runbookSlotLost.see(),
		}
	case v.Obstacle == source.StandbyServer, v.Obstacle == source.StandbyNames: // the failures of sessions follow from these
		return obstructed(v)
	case !v.LostSince.IsZero() && (v.State == health.PhaseBackingOff || v.State == health.PhaseConnecting):
		return sessionFailed(v)
	case v.RegistryDown():
		return Words{
			Title:  "The schema registry is unavailable.",
			Detail: sentences(since(v, v.Registry.Failing), waiting(v)),
			Advice: sentences(runCheck(), runbookNotReady.see()),
		}
	case v.Kafka.Problem != "":
		return kafkaFault(v)
	case v.Behind != "" && v.Catalog.Error == "": // a server that answers no query is not just decoding
		return Words{Title: "PostgreSQL is delaying new events.", Detail: waiting(v), Advice: runbookBulkJobs.see()}
	case v.HeldBack != "":
		return Words{Title: "Events are not flowing.", Detail: "PostgreSQL responds, but new events are not relayed.", Advice: runbookNotReady.see()}
	case v.Silent(), v.Unreachable != "" && v.LastReceived.IsZero():
		return Words{
			Title:  "PostgreSQL is not responding.",
			Detail: sentences(since(v, v.LastReceived), backlogUnknown),
			Advice: sentences(runCheck(), runbookNotReady.see()),
		}
	case v.Unreachable != "":
		return Words{Title: "Sending is paused.", Detail: "This relay cannot prove that it is still the leader.", Advice: runbookNotReady.see()}
	case v.Obstacle != "":
		return obstructed(v)
	case !v.LostSince.IsZero():
		return Words{Title: "Resuming after a failure.", Detail: sentences(since(v, v.LostSince), waiting(v)), Advice: runbookReconnecting.see()}
	case v.Catalog.Tables != "":
		return Words{Title: "New rows may not be relayed.", Detail: inFlight(v), Advice: sentences(runCheck(), runbookNotReady.see())}
	case v.Unacked.Events > 0 && (v.Progress != nil || v.UnreadBacklog || tableBacklog(v) > 0):
		return Words{Title: "Catching up, with high lag.", Detail: flow(v), Advice: runbookLate.see()}
	case v.Unacked.Events > 0:
		return Words{Title: modeName(v) + " with high lag.", Detail: flow(v), Advice: runbookLate.see()}
	}
	return Words{Title: "Not ready.", Detail: waiting(v), Advice: runbookNotReady.see()}
}

const backlogUnknown = "This relay cannot tell how many events are waiting in the database."

// connectionReasons are the values of errclass.Reason for a server that is down or out of reach, or that rejects the login.
var connectionReasons = []string{
	repair.ReasonNetwork, repair.ReasonDNS, repair.ReasonTLS, repair.ReasonAuth, repair.ReasonTooManyConnections,
	errclass.ReasonConnection, "eof", "timeout", "silent", "stream_ended", "admin_shutdown", "crash_shutdown", "cannot_connect_now",
}

// sessionFailed describes a relay that retries. Any problem of the database can be the cause, and its text has the repair.
func sessionFailed(v *health.Status) Words {
	w := Words{
		Title:  "Cannot start " + strings.ToLower(modeName(v)) + ".",
		Detail: sentences(since(v, v.LostSince), "This relay keeps retrying. Meanwhile it delivers no events, and cannot take over from another relay."),
		Advice: sentences(runCheck(), runbookNotReady.see()),
	}
	if slices.Contains(connectionReasons, v.LastReason) {
		w.Title, w.Advice = "No connection to PostgreSQL.", sentences(runCheck(), runbookReconnecting.see())
	}
	return w
}

// kafkaFault gives the extent of a stall: a missing topic or ACL affects only some events, until they fill the queue.
func kafkaFault(v *health.Status) Words {
	w := Words{
		Title:  "Kafka is not acknowledging all events.",
		Detail: sentences(since(v, v.Kafka.RetryingSince), waiting(v)),
		Advice: sentences("PostgreSQL keeps the waiting events until Kafka has acknowledged them.", runCheck(), runbookPublishing.see()),
	}
	if !v.Kafka.Connected {
		w.Title = "Kafka is unreachable."
	} else if stuck := stuckTopics(v); stuck > 0 {
		w.Title = "Events of " + count(stuck, "topic") + " are stuck."
		w.Detail = sentences(waiting(v), otherTopics(v)) // the page lists each topic with its own age
	}
	return w
}

func stuckTopics(v *health.Status) (stuck int) {
	for _, topic := range v.Topics {
		if topic.Stuck {
			stuck++
		}
	}
	return stuck
}

// otherTopics says whether the topics that are not stuck flow. The evidence is an acknowledgement since the stall began.
func otherTopics(v *health.Status) string {
	began := v.Kafka.RetryingSince
	var lastAck time.Time
	for _, topic := range v.Topics {
		if topic.Stuck {
			began = later(began, later(topic.Oldest, topic.LastAck))
		} else {
			lastAck = later(lastAck, topic.LastAck)
		}
	}
	switch {
	case v.Unacked.Full:
		return "The queue is full, so all other topics are paused too."
	case v.ExactlyOnce:
		return "With exactly-once delivery, all other topics wait for them."
	case !began.IsZero() && lastAck.After(began):
		return "Other topics are flowing; their last event was acknowledged " + duration(v.At.Sub(lastAck)) + " ago."
	}
	return "No other topic has had a recent acknowledgement."
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// since says how long something has lasted, or nothing for the zero time.
func since(v *health.Status, t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return fmt.Sprintf("Since %s, for %s.", t.UTC().Format(clockFormat), duration(v.At.Sub(t)))
}

// waiting describes the events that Kafka has not acknowledged. The relay can count only those that it has read.
func waiting(v *health.Status) string {
	text := count(v.Unacked.Events, "event") + " waiting in memory"
	switch {
	case v.Lag != nil && v.Lag.ReceivedBytes > 0:
		text += fmt.Sprintf(", and %s of unread WAL in PostgreSQL", size(v.Lag.ReceivedBytes))
	case tableBacklog(v) > 0:
		text += fmt.Sprintf(", of about %s in the table", number(tableBacklog(v)))
	}
	return text + "."
}
