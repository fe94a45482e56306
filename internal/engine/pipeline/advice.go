package pipeline

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/base/shell"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// fatalError marks an error that a new session would run into again.
type fatalError struct{ error }

func (e *fatalError) Unwrap() error { return e.error }

// Fatal marks err as one that no retry gets past. The source is still usable, so
// earlier events can be delivered and confirmed.
func Fatal(err error) error { return &fatalError{err} }

// IsFatal reports whether err was marked by Fatal.
func IsFatal(err error) bool { return errors.As(err, new(*fatalError)) }

// Origin says how operators locate an event, and so which remedies an error may suggest.
type Origin struct {
	Slot     string // empty unless events are read from the WAL
	Polled   bool   // positions are values of the position column, not LSNs
	Recovers bool   // slot recovery is on
}

func (o Origin) position(at pglogrepl.LSN) string {
	if o.Polled {
		return strconv.FormatUint(uint64(at), 10)
	}
	return at.String()
}

// Rejected returns the fatal error for a record that Kafka will never accept.
func (o Origin) Rejected(record *kafka.RecordError) error {
	record.Polled = o.Polled
	m := record.Message
	advice := o.eventAdvice(Place{LSN: pglogrepl.LSN(m.LSN), Row: m.Row}, bytes.Trim(m.ID(), `"`), !record.DeadLetter())
	return Fatal(replication.Human.Problem("record", "%w%s", record, advice))
}

// eventAdvice lists the remedies for an event that cannot be sent.
func (o Origin) eventAdvice(at Place, id []byte, canDeadLetter bool) string {
	advice := "\nIf an option or a setting of Kafka is the cause, correct it and restart; the event is kept."
	if canDeadLetter {
		advice += "\nTo send such events to a dead-letter topic, restart with:\n\t" +
			repair.With("errors.tolerance", "all").With("errors.deadletterqueue.topic.name", "TOPIC").String()
	}
	if options := o.skipOptions(at, id); len(options) > 0 {
		advice += "\nTo skip this event, restart once with:\n\t" + options.String() +
			"\nTo skip several events, set only " + repair.Option("skip.id") + `, to a list such as ["ID1","ID2"].`
	} else {
		advice += "\nTo skip this event, exclude its row in the condition of " + repair.Option("snapshot.where") + " or -resend."
	}
	return advice + "\nSee docs/incidents.md."
}

// maxSuggestedID is the length in bytes of the longest id that skipOptions suggests.
const maxSuggestedID = 64

// skipOptions returns the options that skip an event. An id is row data, and a log's
// escaping can break shell quoting, so only ids that need no quoting are printed.
func (o Origin) skipOptions(at Place, id []byte) repair.Options {
	var options repair.Options
	switch {
	case at.Row == 0: // a snapshot row has no position
	case o.Polled:
		options = options.WithQuoted("skip.lsn", o.position(at.LSN))
	default:
		options = options.WithQuoted("skip.lsn", at.String())
	}
	if len(id) <= maxSuggestedID && shell.Quote(string(id)) == string(id) {
		options = options.WithText("skip.id", string(id))
	}
	return options
}

// mismatchAdvice is the remedy for rows in the WAL that do not fit the options. It offers to discard them only
// if they lack a required column, although the options fit the table as it is now.
func (o Origin) mismatchAdvice(err error, optionsFitTable bool) string {
	var required interface{ RequiredColumnMissing() }
	switch {
	case errors.As(err, new(*router.AdditionalMissingError)):
		return ". If these rows were written before the column was added, restart with this option until they are relayed:" +
			"\n\t" + repair.With("table.field.additional.missing", "ignore").String()
	case !errors.As(err, &required):
		return ". Change that option or set it to an empty value, and restart; the events remain in the slot"
	case !optionsFitTable:
		return ". Correct those options or the table, and restart; the events remain in the slot"
	}
	then := "\nThen resend all rows of the table by restarting once with:\n\t" + repair.With("snapshot.mode", "when_needed").String()
	if o.Recovers {
		then = "\nThen restart; slot recovery sends the undelivered rows from the table"
	}
	return ". If these rows have the value in another column, restart with the options of that time until they are relayed. " +
		"If the column was missing or unpublished, restoring it does not repair them. " +
		"In that case, drop the slot:\n\tSELECT pg_drop_replication_slot(" + replication.Literal(o.Slot) + ");" + then
}
