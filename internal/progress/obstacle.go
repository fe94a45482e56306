package progress

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Obstacle is evidence that polling from a checkpoint might miss events. The zero value is none.
type Obstacle struct {
	Reason string
	// latent means that nothing was written since the checkpoint, so nothing can be missing yet.
	latent bool
	// Repair is the statement that resolves reused positions. Other obstacles can only be accepted.
	Repair string
}

// Blocks reports that events may be missing already.
func (o Obstacle) Blocks() bool { return o.Reason != "" && !o.latent }

// FindObstacle compares a row's checkpoint with its table.
func (s Store) FindObstacle(ctx context.Context, conn *pgx.Conn, row *Row) (none Obstacle, _ error) {
	if row.Doubt != "" {
		return Obstacle{Reason: row.Doubt}, nil
	}
	t, err := s.describe(ctx, conn, row.OID)
	if errors.Is(err, pgx.ErrNoRows) {
		if dropped, err := Dropped(ctx, conn, []uint32{row.OID}); len(dropped) > 0 || err != nil {
			return none, cmp.Or(err, pinnedsql.Changed(errors.New("an outbox table was dropped while its checkpoint was checked")))
		}
		return Obstacle{Reason: fmt.Sprintf("the table with OID %d no longer has a column %s that owns a sequence", row.OID, s.Position)}, nil
	}
	if err != nil {
		return none, err
	}
	if row.Fresh { // it joined after the other tables' checkpoint, and is sent from its first row
		return none, nil
	}
	if !row.HasCheckpoint() {
		return Obstacle{Reason: fmt.Sprintf("%s has no checkpoint yet", t.Name)}, nil
	}
	seen, reset, err := row.Check(ctx, conn, t)
	if err != nil {
		return none, err
	}
	idle := seen.Last <= row.Settled()
	switch {
	case reset != nil && reset.Mixed:
		return Obstacle{Reason: "positions were reused: " + reset.Reason, Repair: s.Repair(t, row)}, nil
	case reset != nil && !reset.Harmless:
		return Obstacle{Reason: "positions were reused: " + reset.Reason}, nil
	case seen.HasAnchor(), rolledBack(row):
		return none, nil
	case row.Anchor != nil:
		return Obstacle{Reason: AnchorDeleted(t), latent: idle}, nil
	case idle, seen.Lowest != 0 && seen.Lowest <= row.Done+1, row.State.Origin != t.Origin:
		return none, nil
	}
	if seen.Lowest == 0 && seen.Ceiling <= row.Done {
		lowest, err := t.LowestRow(ctx, conn, cursor.Ranges{{Lo: seen.Ceiling + 1, Hi: row.Done + 1}})
		if lowest != 0 || err != nil {
			return none, err
		}
	}
	// The table was empty at the checkpoint, and the next position has no row.
	now, err := t.Activity(ctx, conn)
	if err != nil || now.Deleted <= row.State.Activity.Deleted && now.Storage == row.State.Activity.Storage {
		return none, err
	}
	return Obstacle{Reason: fmt.Sprintf("rows were deleted from %s after the checkpoint, by a cleanup job or as discarded dead letters", t.Name)}, nil
}

// rolledBack reports that a release without checkpoints has streamed since this one stored its
// own. The pruner of that release deletes the anchor, which then proves no foreign cleanup.
func rolledBack(row *Row) bool {
	if row.State.Unchecked != nil { // the switch has removed the evidence
		return row.State.Unchecked.RolledBack
	}
	return row.Mode == string(Streams) && row.State.AckedAbove != nil && row.Owner != "" && !KeepsLimit(row.Owner)
}

// AnchorDeleted is the obstacle of a table that has lost the last row of its checkpoint.
func AnchorDeleted(t *cursor.Table) string {
	return fmt.Sprintf("the last checkpointed row of %s was deleted; unless it was a discarded dead letter, "+
		"a job other than outbox-pruner may also delete undelivered rows", t.Name)
}

// Unrecoverable is the error that exits with code 3, with the statement after which the next start continues.
func (s Store) Unrecoverable(row *Row, cause RecoveryCause, found Obstacle) error {
	label := cause
	if cause == SlotRecreated || cause == RowsNotStreamed {
		label = SlotLost
	}
	problem := func(advice string) error {
		return replication.Human.Problem(string(label), "replication slot %q %s, and automatic recovery could miss events: %s. %s",
			s.Relay, causeText[cause], found.Reason, advice)
	}
	readable := row.State.Unchecked == nil && (cause == SlotRecreated || cause == RowsNotStreamed)
	if found.Repair != "" {
		const raise = "raise the sequence and let the next start send every row from the first reused position, with duplicates and possibly out of order"
		if readable {
			return repair.SQL(problem("If any writer deletes its rows, the statement below can discard the events that only the slot has, so keep "+
				repair.Setting("slot.recover", "false")+" in the options instead. Once the relay streams, run -verify true, and have the application "+
				"write again the undelivered events whose rows were deleted (see "+repair.DeletingWritersGuide+"). Otherwise "+raise), found.Repair)
		}
		return &repair.Problem{Err: problem(stopAdvice + "Then " + raise), SQL: []string{found.Repair}, Then: rewriteAdvice}
	}
	if readable {
		return s.keepSlot(cause, problem)
	}
	accept := s.acceptAllSQL()
	if row.State.Unchecked != nil {
		accept = s.acceptUncheckedSQL(row)
	}
	return &repair.Problem{Err: problem(stopAdvice + "To let the next start send what the outbox still has"), SQL: []string{accept}, Then: rewriteAdvice}
}

// These two enclose a remedy that leads through polling. An event that is written again before the slot has every new one is lost again.
const (
	stopAdvice    = "Each new event of a writer that deletes its rows is lost until the relay streams again, so stop such writers first. "
	rewriteAdvice = `start the relay, and wait until it logs "mode changed". Only then start the writers, ` +
		"and have the application write again the undelivered events whose rows were deleted (see " + repair.DeletingWritersGuide + ")"
)

// keepSlot is the remedy for a readable slot, which has the only copy of some events. It never leads through polling, after
// which the stream's filter would discard those.
func (s Store) keepSlot(cause RecoveryCause, problem func(advice string) error) error {
	const keepOption = "Remove slot.recover=false only " + repair.IfRowsAreKept + ". "
	const rewrite = "Once the relay streams, have the application write again the undelivered events whose rows were deleted, if the slot lacked any " +
		"(see " + repair.DeletingWritersGuide + ")"
	off := repair.With("slot.recover", "false")
	remedy := &repair.Problem{SQL: []string{s.ForgetLimitSQL()}}
	if cause == SlotRecreated { // the slot's events are newer than those that it has skipped, so they must come last
		remedy.Err = problem("The slot keeps its own events and all new ones. A snapshot sends the table's rows before them; " +
			"omit it if Debezium has read the slot, and so has sent those rows. Stop the pruner, and to accept the slot")
		remedy.Start = off.With("snapshot.mode", "always").String()
		remedy.Then = "remove snapshot.mode, and restart the pruner. " + keepOption + rewrite
		return remedy
	}
	remedy.Err = problem("The slot keeps every event that is written while its table is published, so first publish any table that is not. " +
		"If the publication itself was dropped, the slot may be undecodable, so also stop writers that delete their rows until the relay has caught up. " +
		"Stop the pruner, and to accept the slot")
	remedy.Start = off.String()
	remedy.Then = "let the relay catch up. If the table has rows, run -verify true with the same options, " +
		"which prints the command that resends those that the slot lacked; a key whose newest row was deleted may then end on an older event. Restart the pruner afterwards. " + keepOption + rewrite
	return remedy
}

// DoubtError explains a Row.Doubt.
func (s Store) DoubtError(doubt string) error {
	if deleting := s.storedDeleting(doubt); deleting != nil {
		return deleting.Explain("so slot recovery cannot send them")
	}
	return repair.SQL(fmt.Errorf("%s. The relay has stored this warning in the column doubt; "+
		"to remove it once you have corrected the writer or the publication", doubt), s.clearDoubtSQL())
}
