package verify

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/router"
)

const (
	maxLocated     = 20  // rows in a selection whose events the report lists one by one
	maxLocations   = 10  // records, and dead letters, listed for one event
	maxReasonBytes = 500 // of a dead letter's header
)

// Status says what became of an event. It is one of the constants below, or else the event's Result.
type Status string

// The statuses that replace a Result.
const (
	Delivered Status = "delivered" // matching
	Pending   Status = "pending"   // undecidable, because the relay may still deliver it
)

// Event says where the event of one row is.
type Event struct {
	ID          string     `json:"id"`
	Table       string     `json:"table"`
	Topic       string     `json:"topic"` // that the row routes to; empty if it cannot be routed
	Status      Status     `json:"status"`
	Reason      Reason     `json:"reason,omitempty"`
	Records     []Location `json:"records,omitempty"`
	DeadLetters []Location `json:"dead_letters,omitempty"` // with its id; only if it has no record
	Unlisted    int        `json:"unlisted,omitempty"`     // further duplicates
}

// Location is the place of a record in Kafka.
type Location struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"`
	Timestamp time.Time `json:"timestamp"`
	Resent    bool      `json:"resent,omitempty"`
	Reason    string    `json:"reason,omitempty"` // of a dead letter that has the context headers
}

// locator lists the events of a small selection, in scan order. It is nil for a larger one.
type locator []Event

// withRow returns the locator after the given number of rows, the last of which is row.
func (l locator) withRow(rows int, row *Row) locator {
	if rows > maxLocated {
		return nil
	}
	return append(l, Event{ID: string(row.ID), Table: row.Table.Name, Topic: strings.Clone(topicName(row)), Status: Delivered})
}

func (l locator) addRecord(row int, at Location) {
	l[row].list(&l[row].Records, at)
}

func (l locator) addDeadLetter(row int, at Location, reason string) {
	at.Reason = reason
	l[row].list(&l[row].DeadLetters, at)
}

func (l locator) forgetLocations() {
	for i := range l {
		l[i].Records, l[i].DeadLetters, l[i].Unlisted = nil, nil, 0
	}
}

// reasonOf returns "" for a dead letter without the context headers.
func reasonOf(deadLetter *router.Record) string {
	reason := deadLetter.Header("__connect.errors.exception.message")
	if reason == nil {
		return ""
	}
	return strings.ToValidUTF8(string(reason.Value[:min(len(reason.Value), maxReasonBytes)]), "")
}

func (e *Event) list(locations *[]Location, at Location) {
	if len(*locations) == maxLocations {
		e.Unlisted++
		return
	}
	*locations = append(*locations, at)
}

func (l locator) setVerdict(row int, v verdict) {
	switch {
	case l == nil || v == matching:
	case v == pending && len(l[row].Records) == 0:
		l[row].Status = Pending
	default:
		l[row].Status, l[row].Reason = Status(verdictNames[v].result), verdictNames[v].reason
	}
}

func (at recordPlace) location(p kafkaread.Partition) Location {
	return Location{Topic: p.Topic, Partition: p.ID, Offset: at.offset, Timestamp: time.UnixMilli(at.timestamp).UTC(), Resent: at.resent}
}

func (e *Event) writeText(w io.Writer, nameTable bool) {
	fmt.Fprintf(w, "id %.200q", e.ID)
	if nameTable {
		fmt.Fprintf(w, " of %s", e.Table)
	}
	fmt.Fprintf(w, ": %s", strings.ReplaceAll(string(e.Status), "_", "-"))
	if e.Reason != "" {
		fmt.Fprintf(w, " (%s)", e.Reason)
	}
	fmt.Fprintln(w)
	for _, at := range e.Records {
		fmt.Fprintf(w, "  %s\n", at)
	}
	for _, at := range e.DeadLetters {
		fmt.Fprintf(w, "  dead letter in %s\n", at)
	}
	if e.Unlisted > 0 {
		fmt.Fprintf(w, "  and %d more\n", e.Unlisted)
	}
}

func (l Location) String() string {
	const layout = "2006-01-02T15:04:05.000Z07:00"
	text := fmt.Sprintf("topic %s, partition %d, offset %d, timestamp %s", l.Topic, l.Partition, l.Offset, l.Timestamp.Format(layout))
	if l.Resent {
		text += ", resent"
	}
	if l.Reason != "" {
		text += fmt.Sprintf(", reason %q", l.Reason) // it may quote row text, which must not control the terminal
	}
	return text
}
