package statuspage

import (
	"fmt"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
)

// risk is a condition that needs attention, but fails no probe.
type risk struct {
	advice string
	reason string
}

// withRisks adds every risk to a headline. They matter during a fault too: an outage of Kafka can end in a lost slot.
func withRisks(w Words, v *health.Status, deadLetterTopic string) Words {
	for _, r := range risks(v, deadLetterTopic) {
		w.Advice, w.Reason = lines(w.Advice, r.advice), lines(w.Reason, r.reason)
		if w.Tone == Good {
			w.Tone = Wait
		}
	}
	if dead := deadLetterCount(v); dead != "" && v.Ready {
		w.Title = titleWith(w.Title, dead)
	}
	return w
}

func risks(v *health.Status, deadLetterTopic string) (found []risk) {
	add := func(advice string, more section, reason string) {
		found = append(found, risk{advice: sentences(advice, more.see()), reason: reason})
	}
	if v.Catalog.WALStatus == "unreserved" {
		add("The slot has reached max_slot_wal_keep_size, and PostgreSQL will invalidate it at the next checkpoint.", runbookSlotInDanger, "")
	}
	if v.Catalog.Slot == source.LabelLost && v.Recovery != nil && !v.Ready && v.Activity == nil {
		add("PostgreSQL has invalidated the slot ("+v.Catalog.Lost+"), so a slot recovery follows.", runbookSlotLost, "")
	}
	if deadLetterCount(v) != "" {
		add(deadLetterAdvice(v, deadLetterTopic), resendingDeadLetters, "")
	}
	if !v.Ready { // the remaining ones are usually effects of the fault, and would distract from it
		return found
	}
	if v.Recovery != nil && v.Recovery.Problem != "" {
		add("Slot recovery would fail if the slot were lost.", runbookUnrecoverable, v.Recovery.Problem)
	}
	if v.UnusedSlot != nil {
		advice := "An unused slot retains " + size(v.UnusedSlot.RetainedBytes) + " of WAL."
		found = append(found, risk{advice: advice, reason: source.UnusedSlotError(v.Slot).Error()})
	}
	if v.Catalog.Error != "" {
		add("The state of the slot is unknown.", runbookUnobserved, v.Catalog.Error)
	}
	return found
}

// deadLettersRecent is how long a dead letter stays in the headline if the relay cannot tell whether it is still open.
const deadLettersRecent = time.Hour

func hasRecentUntracked(dead health.DeadLetters, now time.Time) bool {
	last := dead.LastAt
	if dead.Open != nil {
		last = dead.LastUntrackedAt
	}
	return now.Sub(last) < deadLettersRecent
}

func openDeadLetters(v *health.Status) int {
	if v.DeadLetters.Open == nil {
		return 0
	}
	return int(*v.DeadLetters.Open)
}

// deadLetterCount names the dead letters that need attention, or returns "".
func deadLetterCount(v *health.Status) string {
	switch {
	case openDeadLetters(v) > 0:
		return count(openDeadLetters(v), "open dead letter")
	case hasRecentUntracked(v.DeadLetters, v.At):
		return count(v.DeadLetters.Total, "dead letter")
	}
	return ""
}

// deadLetterAdvice says where to find the events, because a process knows only the ids of those before its start.
func deadLetterAdvice(v *health.Status, topic string) string {
	dead, destination := v.DeadLetters, sentences("the dead-letter topic", topic)
	went := fmt.Sprintf("%s went to %s since startup.", count(dead.Total, "event"), destination)
	var ids, last, discard string
	if open := openDeadLetters(v); open > 0 {
		went = fmt.Sprintf("%s went to %s and must be resent or discarded.", count(open, "event"), destination)
		ids, discard = listIDs(dead.OpenIDs, open), "To discard an event instead, delete its row."
	}
	if dead.LastReason != "" {
		last = fmt.Sprintf("The last was rejected at %s for %s.", dead.LastAt.UTC().Format(clockFormat), dead.LastReason)
	}
	return sentences(went, ids, last, "The dead-letter topic has each event, with the cause in its header __connect.errors.exception.message.",
		"Fix the cause, and run -resend dead-letters.", discard)
}

func listIDs(ids []string, open int) string {
	switch {
	case len(ids) == 0:
		return ""
	case open == 1:
		return "Its id is " + ids[0] + "."
	case len(ids) < open:
		return "Their ids include " + strings.Join(ids, ", ") + "."
	}
	return "Their ids are " + strings.Join(ids, ", ") + "."
}
