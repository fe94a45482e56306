package statuspage

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/outbox-relay/outbox-relay/cmd/internal/daemon"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/health"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/source"
)

// Tone is how bad it is.
type Tone string

// The tones, from the best to the worst.
const (
	Good Tone = "good" // events flow
	Wait Tone = "wait" // they will, or somebody else sees to them
	Bad  Tone = "bad"  // they do not
)

// Words say what the relay is doing.
type Words struct {
	Tone   Tone   `json:"tone"`
	Title  string `json:"title"`            // one short sentence
	Detail string `json:"detail"`           // the figures
	Reason string `json:"reason,omitempty"` // an error as it was reported
	Advice string `json:"advice,omitempty"` // what a person can do
}

// describe puts the state into words: what stops events first, then how they flow.
func describe(v *health.Status, now time.Time) Words {
	switch {
	case v.State == health.PhaseEnded:
		return ended(v)
	case v.State == health.PhaseStopping:
		return Words{Tone: Wait, Title: "Stopping.", Detail: waitFor(v)}
	case v.Catalog.Slot == "lost":
		return slotGone(v)
	case v.State == health.PhaseWaitingForSlot:
		return spare(v)
	case !v.LostSince.IsZero() && (v.State == health.PhaseBackingOff || v.State == health.PhaseConnecting):
		return unconnected(v, now)
	case v.State == health.PhaseConnecting:
		return Words{Tone: Wait, Title: "Connecting to PostgreSQL.", Detail: "Events follow as soon as it answers."}
	case v.RegistryDown():
		return Words{Tone: Bad, Title: "The schema registry gives no ids.", Detail: since(v.Registry.Failing, now) + waitFor(v), Reason: v.Registry.LastError}
	case v.Kafka.Problem != "":
		return brokersDown(v, now)
	case v.State == health.PhaseSnapshot:
		return advancing("Relaying a snapshot.", v.Progress)
	case v.NotStreaming != "" && v.State == health.PhaseStreaming:
		return Words{Tone: Bad, Title: "PostgreSQL is silent.", Detail: waitFor(v), Reason: v.NotStreaming}
	}
	return streaming(v, now)
}

// endings are titles for what a relay most often ends with, by the reason that the error has.
var endings = map[string]string{
	"slot_lost": "The slot is lost.", "slot_missing": "The slot is missing.", "row": "A row cannot be relayed.", "record": "An event cannot be sent.",
}

// ended is the last thing that the page says. The error says itself what to do.
func ended(v *health.Status) Words {
	if v.ExitCode == daemon.OK {
		return Words{Tone: Wait, Title: "Stopped.", Detail: "Everything that was read is acknowledged and confirmed. New events wait in the database."}
	}
	advice := "Starting it again may help."
	switch v.ExitCode {
	case daemon.Config:
		advice = "The configuration must change; a restart alone does not help."
	case daemon.Human:
		advice = "A restart does not help: a person must decide."
	}
	return Words{
		Tone: Bad, Title: cmp.Or(endings[v.LastReason], "Stopped."), Reason: v.LastError,
		Detail: fmt.Sprintf("The relay stopped with exit code %d. %s", v.ExitCode, advice),
	}
}

const lostAdvice = "PostgreSQL has removed WAL that the slot still needed, so events may be missing in Kafka. " +
	"To send all rows of the outbox table again, start the relay once with -snapshot.mode when_needed."

func slotGone(v *health.Status) Words {
	return Words{Tone: Bad, Title: "The slot is lost.", Detail: "No more events can come from it.", Reason: v.Catalog.Lost, Advice: lostAdvice}
}

// spare is a relay that waits for another one's end.
func spare(v *health.Status) Words {
	who := cmp.Or(v.WaitingForApp, "Another process")
	if v.WaitingForPID != 0 {
		who += fmt.Sprintf(" (pid %d)", v.WaitingForPID)
	}
	return Words{Tone: Wait, Title: "Standing by.", Detail: who + " relays the events. This relay takes over within seconds when that one ends."}
}

func unconnected(v *health.Status, now time.Time) Words {
	return Words{
		Tone: Bad, Title: "No connection to PostgreSQL.", Reason: v.LastError,
		Detail: since(v.LostSince, now) + "New events wait in the database.",
	}
}

// since begins a sentence about something that lasts; a zero time says nothing.
func since(t, now time.Time) string {
	if t.IsZero() {
		return ""
	}
	return fmt.Sprintf("Since %s, for %s. ", t.UTC().Format("15:04:05 UTC"), duration(now.Sub(t)))
}

// brokersDown is about the brokers: since when, and what waits where.
func brokersDown(v *health.Status, now time.Time) Words {
	w := Words{Tone: Bad, Title: "Kafka does not answer.", Reason: v.Kafka.LastError, Advice: "Nothing is lost: PostgreSQL keeps the events until the brokers have acknowledged them."}
	if v.Kafka.Connected {
		w.Title = "Kafka does not acknowledge."
	}
	w.Detail = since(v.Kafka.RetryingSince, now) + waitFor(v)
	return w
}

// waitFor is what has not arrived yet.
func waitFor(v *health.Status) string {
	text := ""
	switch n := v.Unacked.Events; n {
	case 0:
		text = "No event waits"
	case 1:
		text = "1 event waits"
	default:
		text = number(n) + " events wait"
	}
	if v.Lag != nil && v.Lag.ReceivedBytes > 0 {
		text += fmt.Sprintf(" in memory, and %s of WAL behind them in PostgreSQL", size(v.Lag.ReceivedBytes))
	}
	return text + "."
}

// advancing is about a snapshot or a backlog.
func advancing(title string, p *source.Progress) Words {
	w := Words{Tone: Wait, Title: title}
	if p == nil { // it begins just now
		return w
	}
	w.Detail = fmt.Sprintf("%s events so far, %s a second", number(p.Events), number(int64(p.EventsPerSecond)))
	if p.SecondsLeft > 0 {
		w.Detail += ", about " + duration(time.Duration(p.SecondsLeft)*time.Second) + " left"
	}
	w.Detail += "."
	return w
}

// streaming is the ordinary case, with what darkens it.
func streaming(v *health.Status, now time.Time) Words {
	if v.Progress != nil {
		return advancing("Catching up.", v.Progress)
	}
	w := Words{Tone: Good, Title: "Streaming.", Detail: "Every event has arrived."}
	switch n := v.Unacked.Events; {
	case n == 1:
		w.Detail = "1 event on the way, for " + duration(now.Sub(v.Unacked.Oldest)) + "."
	case n > 1:
		w.Detail = fmt.Sprintf("%s events on the way, oldest %s.", number(n), duration(now.Sub(v.Unacked.Oldest)))
	}
	switch {
	case v.Catalog.Tables != "":
		w.Tone, w.Title, w.Reason = Bad, "Streaming, but new rows may not come.", v.Catalog.Tables
	case !v.Ready:
		w.Tone, w.Title, w.Reason = Bad, "Streaming late.", v.NotReady
	case v.Catalog.WALStatus == "unreserved":
		w.Tone, w.Advice = Wait, "The slot needs WAL that PostgreSQL will remove at its next checkpoint: max_slot_wal_keep_size is reached."
	case v.Catalog.Error != "":
		w.Tone, w.Reason = Wait, "the slot cannot be looked up in the catalog: "+v.Catalog.Error
	}
	return w
}

// number writes an integer with commas: 4,211.
func number[T int | int64 | uint64](n T) string {
	s := strconv.FormatInt(int64(n), 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// size writes an amount of memory in powers of 1024, as PostgreSQL does.
func size(n int64) string {
	value, unit := float64(n), "B"
	for _, next := range []string{"kB", "MB", "GB", "TB"} {
		if value < 1024 {
			break
		}
		value, unit = value/1024, next
	}
	if unit == "B" || value >= 100 {
		return fmt.Sprintf("%.0f %s", value, unit)
	}
	return fmt.Sprintf("%.1f %s", value, unit)
}

// duration writes a time with the two units that matter.
func duration(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", max(1, d.Milliseconds()))
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min %d s", int(d.Minutes()), int(d.Seconds())%60)
	case d < 24*time.Hour:
		return fmt.Sprintf("%d h %d min", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%d d %d h", int(d.Hours())/24, int(d.Hours())%24)
}
