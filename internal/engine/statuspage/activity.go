package statuspage

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// isOnlyWorking reports that a relay fails /readyz only because its activity lasts, or is between two of its sessions.
func isOnlyWorking(v *health.Status) bool {
	switch {
	case v.Activity == nil, v.Unreachable != "", v.State == health.PhaseStopping:
		return false
	case v.OnlyProblemIs(v.Late):
		return true
	}
	failed := (!v.LostSince.IsZero() && !v.BeganRecovery) || v.Silent()
	return v.OnlyProblemIs(v.NotStreaming) && (v.State == health.PhaseSnapshot || (!failed && !v.Searching))
}

// working describes a relay whose activity proceeds. Lateness adds to that account.
func working(v *health.Status) Words {
	a := v.Activity
	w := Words{Tone: Wait, Title: capitalized(a.Name()) + ".", Detail: lines(activityFigures(v), account(a)), Advice: nextStep(a)}
	if v.Late != "" {
		w.Title, w.Reason = titleWith(w.Title, "high lag"), v.Late
		w.Advice = lines(w.Advice, sentences("The relay is not ready until it has caught up. If the backlog does not shrink, see", string(runbookLate)+"."))
	}
	if v.Switch != nil && v.Switch.Blocked != "" {
		w.Reason = lines(w.Reason, v.Switch.Blocked)
		w.Advice = lines(w.Advice, sentences("The switch to replication is waiting.", runbookModeSwitch.see()))
	}
	return w
}

const caughtUp = "The waiting rows are sent. New events are polled until the slot is ready, which requires that older transactions have ended."

func activityFigures(v *health.Status) string {
	switch {
	case v.State != health.PhaseSnapshot && v.LastReceived.IsZero():
		return "Connecting to PostgreSQL."
	case v.Activity.CaughtUp:
		return caughtUp
	}
	return flow(v)
}

// account gives the cause of an activity, and its effect on consumers.
func account(a *source.Activity) string {
	return sentences(capitalized(a.Cause)+".", capitalized(a.Effect)+".")
}

func nextStep(a *source.Activity) string {
	if a.CaughtUp {
		return sentences(`The relay logs "mode changed" when it switches to the slot. If that takes long, end the transaction that its warnings name.`,
			runbookLongTransaction.see())
	}
	switch a.Kind {
	case source.SendingExistingRows:
		return sentences(`Leave the relay running until it logs "snapshot complete", because a restart can begin the snapshot again.`, existingRows.see())
	case source.RecoveringSlot:
		return sentences(`The relay reads the missing events from the table, and then logs "slot recovery complete". Meanwhile, look for the cause.`,
			runbookSlotRecovered.see())
	default:
		return `You need not do anything. The relay logs "mode changed" when it switches to the slot.`
	}
}

// withActivity keeps an activity in a headline that is about something else.
func withActivity(w Words, v *health.Status) Words {
	if a := v.Activity; a != nil {
		w.Detail = lines(w.Detail, sentences("The relay has not finished "+a.Name()+".", account(a)))
	}
	return w
}

// obstructed describes a relay that waits for an operator. The probe's text has the cause, and the repair.
func obstructed(v *health.Status) Words {
	switch v.Obstacle {
	case source.StandbyServer:
		return Words{
			Title:  "Waiting for a standby server.",
			Detail: waitsForStandby,
			Advice: sentences("Start that standby, or change the setting that is named below. The relay then resumes by itself.", runbookNotReady.see()),
		}
	case source.StandbyNames:
		return Words{
			Title:  "Waiting for a setting to change.",
			Detail: sentences(since(v, v.LostSince), "synchronous_standby_names matches the relay, so it does not stream. The events wait in the slot, which retains WAL."),
			Advice: sentences("List only your real standbys there. The relay then resumes by itself.", synchronousStandbys.see()),
		}
	case source.ExistingRows:
		detail := withheld
		if v.Mode == progress.Polls {
			detail = withheldInTable
		}
		return Words{
			Title:  "Waiting for a choice about existing rows.",
			Detail: detail,
			Advice: sentences("Set snapshot.mode as described below, and restart the relay.", existingRows.see()),
		}
	default:
		return Words{
			Title:  "Waiting to send a new table.",
			Detail: withheld,
			Advice: sentences("Remove the cause that is named below. The relay then resumes by itself.", existingRows.see()),
		}
	}
}

const (
	waitsForStandby = "A setting makes PostgreSQL wait for a standby that does not confirm, so no events are delivered. They stay in PostgreSQL."
	withheld        = "The events of a new table are withheld. The other tables flow, but the slot retains WAL, and their events will arrive again."
	withheldInTable = "The events of a new table wait in that table. The other tables are polled."
)

func capitalized(phrase string) string { return strings.ToUpper(phrase[:1]) + phrase[1:] }
