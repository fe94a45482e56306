package start

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// preventInvalidation explains a slot's invalidation_reason.
func preventInvalidation(reason string) string {
	switch reason {
	case "idle_timeout":
		return "Raise idle_replication_slot_timeout, or set it to 0, to prevent this; it applies to every slot of the server"
	case "rows_removed", "conflicting with recovery":
		return "Set hot_standby_feedback and primary_slot_name on the standby to prevent this; its queries then hold back vacuum on the primary"
	case "wal_level_insufficient":
		return "Keep wal_level = logical on the primary to prevent this"
	}
	return "Raise max_slot_wal_keep_size to prevent this; it applies to every slot of the server"
}

// sendAgain reports an unusable slot with the steps of a manual recovery. Deleted events come
// last: written before the new slot exists, they could be lost again.
//
// The time bound is offered and never filled in, because a wrong one would skip events.
func (j *judge) sendAgain(reason, format string, args ...any) *repair.Problem {
	text := fmt.Sprintf(format, args...)
	if micros := j.memory.Position.Last.Time; micros != 0 {
		postgresEpoch := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)
		text += ". The last confirmed transaction committed at " + postgresEpoch.Add(time.Duration(micros)*time.Microsecond).Format(time.RFC3339)
	}
	if j.cfg.Tables.None {
		return j.emitAgain(reason, text)
	}
	text += ". A snapshot resends the rows of the outbox table"

	var options repair.Options
	if j.cfg.Recover { // it has no checkpoint yet, and conflicts with when_needed
		options = options.With("slot.recover", "false")
	}
	options = options.With("snapshot.mode", "when_needed")
	created := j.creationColumn()
	switch {
	case j.cfg.Selection.OrderBy != "" || j.numbered:
	case created != "":
		options = options.With("snapshot.order.by", created)
	default:
		text += ", out of order unless you add " + repair.Option("snapshot.order.by")
	}
	if created != "" {
		text += fmt.Sprintf(`. To limit duplicates, add %[2]s "%[1]s >= 'TIME' OR %[1]s IS NULL", `+
			"where TIME precedes the last delivered event by more than your longest transaction", created, repair.Option("snapshot.where"))
	}
	var grants []string
	if denied, found := errors.AsType[*repair.Problem](j.readable()); found {
		text, grants = text+". However, "+denied.Err.Error(), denied.SQL
	}
	writers, events := "writers that delete their rows", "events whose rows were deleted"
	if j.cfg.Messages.Enabled() {
		writers, events = writers+" or emit logical messages", "messages, and "+events
	}
	return &replication.Remedy{
		Err:   replication.Human.Problem(reason, "%s. To recover, stop the pruner and any %s", text, writers),
		SQL:   grants,
		Start: options.String(),
		Then: `wait until the relay logs "streaming" with a confirmed_lsn. Only then start the writers, and have the application write again the undelivered ` + events +
			". Remove these options, and restart the pruner (see docs/recovery.md#without-recovery)",
	}
}

// emitAgain is sendAgain for a relay without a table.
func (j *judge) emitAgain(reason, text string) *repair.Problem {
	options := repair.With("slot.create", "true")
	if j.Slot != nil { // only this mode replaces or accepts a slot
		options = repair.With("snapshot.mode", "when_needed")
	}
	return &replication.Remedy{
		Err:   replication.Human.Problem(reason, "%s. Logical messages exist only in the WAL, so the relay cannot resend them. Stop the writers", text),
		Start: options.String(),
		Then: `wait until the relay logs "streaming" with a confirmed_lsn. Only then start the writers, and have the application emit the undelivered messages again. ` +
			"Remove this option afterwards (see " + repair.DeletingWritersGuide + ")",
	}
}

// creationColumn returns the timestamp column that tells when a row was written, or "".
func (j *judge) creationColumn() string {
	for name := range strings.FieldsSeq("created_at createdat created created_on inserted_at occurred_at occurred_on timestamp") {
		if j.outboxesHaveTimestamp(name) {
			return name
		}
	}
	return ""
}

func (j *judge) outboxesHaveTimestamp(column string) bool {
	types := []uint32{pgtype.TimestamptzOID, pgtype.TimestampOID}
	tables := j.outboxes()
	return len(tables) > 0 && !slices.ContainsFunc(tables, func(t Table) bool {
		if t.Whole == nil {
			return true
		}
		i := t.Whole.Index(column)
		return i < 0 || !slices.Contains(types, t.Whole.Columns[i].TypeOID)
	})
}
