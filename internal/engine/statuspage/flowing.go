package statuspage

import (
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// pollingBehind is the event age from which a table backlog is shown in the headline.
const pollingBehind = 5 * time.Second

// ready describes a relay that passes /readyz.
func ready(v *health.Status) Words {
	w := Words{Tone: Wait, Detail: flow(v)}
	switch {
	case v.Progress != nil:
		w.Title = "Catching up."
	case v.Switch != nil && v.Recovery != nil && v.Recovery.Active:
		w.Title, w.Reason = "Recovering.", v.Switch.Blocked
		w.Advice = sentences("The relay polls the missing events from the table, and then returns to replication.", runbookSlotRecovered.see())
	case v.Switch != nil:
		w.Title, w.Reason = "Switching to "+string(v.Switch.To)+".", v.Switch.Blocked
		if w.Reason != "" {
			w.Advice = runbookModeSwitch.see()
		}
	case hasOldTableBacklog(v):
		w.Title = "Catching up."
	default:
		w.Tone, w.Title = Good, activity(v)+"."
	}
	return w
}

func activity(v *health.Status) string {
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
	case hasOldTableBacklog(v):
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

func hasOldTableBacklog(v *health.Status) bool {
	return tableBacklog(v) > 0 && v.At.Sub(v.Unacked.Oldest) > pollingBehind
}
