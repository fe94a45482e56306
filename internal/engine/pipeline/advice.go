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
	Slot   string // empty unless events are read from the WAL
	Polled bool   // positions are values of the position column, not LSNs
	// Receipts is set if events have receipts, whose fingerprints depend on the dead-letter topic.
	Receipts bool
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
		if o.Receipts {
			advice += "\nAdding a dead-letter topic now duplicates the events that precede this one in its transaction, despite " + repair.Option("transactional.id") + "."
		}
		advice += "\nTo send such events to a dead-letter topic, restart with:\n\t" +
			repair.With("errors.tolerance", "all").With("errors.deadletterqueue.topic.name", "TOPIC").String() +
			"\nA dead letter can be resent only while its row exists."
	}
	if options := o.skipOptions(at, id); len(options) > 0 {
		advice += "\nTo skip this event, so that it is never sent, restart once with:\n\t" + options.String()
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

// olderRowAdvice is the remedy for a row in the WAL that does not fit the options, although its table does. The other
// remedies can lose a value or an event, so they are only in the manual, with their conditions.
const olderRowAdvice = ". Restart with the options from before the column change until these rows are relayed; the events remain in the slot. " +
	"If those options do not fit, or would omit a new field from later rows, see docs/outbox-table.md#older-rows-that-do-not-fit"

// wrongOptionsAdvice is the remedy for options that fit neither a row in the WAL nor its table.
func wrongOptionsAdvice(mismatch error) string {
	var required interface{ RequiredColumnMissing() }
	if errors.As(mismatch, &required) || errors.As(mismatch, new(*router.AdditionalMissingError)) {
		return ". Correct those options or the table, and restart; the events remain in the slot"
	}
	return ". Change that option or set it to an empty value, and restart; the events remain in the slot"
}
