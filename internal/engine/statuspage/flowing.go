package statuspage

import (
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// behindAfter is the event age from which the headline says that the relay is catching up.
const behindAfter = 5 * time.Second

// ready describes a relay that passes /readyz.
func ready(v *health.Status) Words {
	w := Words{Tone: Wait, Detail: flow(v)}
	switch {
	case v.Activity != nil:
		return working(v)
	case v.Progress == nil && v.Switch != nil:
		w.Title, w.Reason = "Switching to "+string(v.Switch.To)+".", v.Switch.Blocked
		if w.Reason != "" {
			w.Advice = runbookModeSwitch.see()
		}
	case v.Progress != nil, v.UnreadBacklog, hasOldEvent(v):
		w.Title = "Catching up."
	default:
		w.Tone, w.Title = Good, modeName(v)+"."
	}
	return w
}

func modeName(v *health.Status) string {
	if v.Mode == progress.Polls {
		return "Polling"
	}
	return "Streaming"
}

// flow gives the figures of a session that delivers events.
func flow(v *health.Status) string {
	switch {
	case v.Progress != nil && v.Progress.Events > 0: // it is updated only at intervals
		return describeProgress(v.Progress)
	case v.UnreadBacklog && v.Unacked.Events == 0:
		return "The relay has not yet read the WAL from before its start, so it cannot tell how many events are waiting."
	case tableBacklog(v) > 0 && hasOldEvent(v):
		return fmt.Sprintf("About %s events are waiting in the table. %s", number(tableBacklog(v)), inFlight(v))
	}
	return inFlight(v)
}

func describeProgress(p *source.Progress) string {
	text := fmt.Sprintf("%s so far, %s per second", count(int(p.Events), "event"), number(int64(p.EventsPerSecond)))
	if p.SecondsLeft >= 1 {
		text += ", about " + duration(time.Duration(p.SecondsLeft)*time.Second) + " left"
	}
	return text + "."
}

func inFlight(v *health.Status) string {
	switch {
	case v.Unacked.Events == 0:
		return "No events in flight."
	case v.Unacked.Oldest.IsZero(): // snapshot rows
		return count(v.Unacked.Events, "event") + " in flight."
	}
	return fmt.Sprintf("%s in flight, oldest %s.", count(v.Unacked.Events, "event"), duration(v.At.Sub(v.Unacked.Oldest)))
}

// tableBacklog returns the number of rows to be polled if they exceed the queue, or 0.
func tableBacklog(v *health.Status) int64 {
	if v.Polling == nil || v.Unacked.Events == 0 || v.Polling.Ready <= int64(v.Unacked.Events) {
		return 0
	}
	return v.Polling.Ready
}

func hasOldEvent(v *health.Status) bool {
	return !v.Unacked.Oldest.IsZero() && v.At.Sub(v.Unacked.Oldest) > behindAfter
}
