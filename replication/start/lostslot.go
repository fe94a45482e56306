package start

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

const lostSlotGuide = "docs/recovery.md#without-recovery"

// invalidationCause explains a slot's invalidation_reason. The manual says how to prevent each.
func invalidationCause(reason string) string {
	switch reason {
	case "idle_timeout":
		return "idle_replication_slot_timeout"
	case "rows_removed", "conflicting with recovery":
		return "a conflict with the standby's recovery"
	case "wal_level_insufficient":
		return "the primary's wal_level"
	}
	return "max_slot_wal_keep_size"
}

// lostSlot reports a slot that gets no new events, or will never send them.
func (j *judge) lostSlot(reason, format string, args ...any) error {
	risk := repair.LosingEvents
	if j.cfg.Tables.None {
		risk = "Until the relay streams again, each new message is lost"
	}
	return j.sendAgain(errclass.Human.Problem(reason, format, args...), risk).Problem()
}

// sendAgain returns the steps of a manual recovery. It resends the whole table and leaves a time bound to the manual,
// because a wrong one would skip events.
func (j *judge) sendAgain(cause error, details ...string) *repair.Procedure {
	if micros := j.memory.Position.Last.Time; micros != 0 {
		postgresEpoch := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)
		committed := postgresEpoch.Add(time.Duration(micros) * time.Microsecond)
		details = append(details, "The last confirmed transaction committed at "+committed.Format(time.RFC3339))
	}
	if j.cfg.Tables.None {
		return &repair.Procedure{Cause: cause, Details: details, Steps: j.emitAgain(), Link: repair.DeletingWritersGuide}
	}
	stop, writeAgain := repair.StopWriters, repair.WriteAgain
	if j.cfg.Messages.Enabled() {
		stop, writeAgain = repair.StopWALWriters, repair.WriteAllAgain
	}
	steps := slices.Concat([]repair.Step{repair.Do(stop + repair.AndStopPruner)}, j.allowSnapshot(), []repair.Step{
		j.startSnapshot(),
		repair.Do(repair.AwaitStreaming),
		repair.Do(repair.StartWriters + ". " + writeAgain),
		repair.Do("Remove the added options, and restart the pruner"),
	})
	return &repair.Procedure{Cause: cause, Details: details, Steps: steps, Link: lostSlotGuide}
}

// allowSnapshot returns the steps that let the role read every row, if it cannot yet.
func (j *judge) allowSnapshot() []repair.Step {
	denied, found := errors.AsType[*repair.Problem](j.readable())
	if !found {
		return nil
	}
	cause := denied.Err.Error()
	return []repair.Step{repair.Run(strings.ToUpper(cause[:1])+cause[1:]+". To grant access", denied.SQL...)}
}

func (j *judge) startSnapshot() repair.Step {
	var options repair.Options
	if j.cfg.Recover { // it has no checkpoint yet, and conflicts with when_needed
		options = options.With("slot.recover", "false")
	}
	options = options.With("snapshot.mode", "when_needed")
	if created := j.creationColumn(); created != "" && j.cfg.Selection.OrderBy == "" && !j.numbered {
		options = options.With("snapshot.order.by", created)
	}
	return repair.StartOnce("A snapshot resends the rows of the whole table. To take one and stream again", options)
}

// emitAgain returns the steps for a relay without a table.
func (j *judge) emitAgain() []repair.Step {
	options := repair.With("slot.create", "true")
	if j.Slot != nil { // only this mode replaces or accepts a slot
		options = repair.With("snapshot.mode", "when_needed")
	}
	return []repair.Step{
		repair.Do("Stop the writers"),
		repair.StartOnce("To get a usable slot", options),
		repair.Do(repair.AwaitStreaming),
		repair.Do(repair.StartWriters + ". Have the application emit the undelivered messages again, because the relay cannot resend them"),
		repair.Do("Remove the added option"),
	}
}

// slotWithoutPosition reports a slot whose creation was not completed. No snapshot mode replaces such a slot.
func (j *judge) slotWithoutPosition() error {
	return &repair.Procedure{
		Cause: errclass.Human.Problem("slot_position", "replication slot %q has no confirmed position, so it cannot be read", j.cfg.Slot),
		Steps: []repair.Step{
			repair.Do(repair.StopWALWriters),
			repair.Run("To drop the slot if it still has no position", "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = "+
				pgsession.Literal(j.cfg.Slot)+" AND database = current_database() AND confirmed_flush_lsn IS NULL"),
			repair.Do("Start the relay. If it exits, follow its new message"),
			repair.Do(repair.AwaitStreaming),
			repair.Do(repair.StartWriters + ". " + repair.WriteAllAgain),
		},
		Link: lostSlotGuide,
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
