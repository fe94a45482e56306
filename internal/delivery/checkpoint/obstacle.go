package checkpoint

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/cursor"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// obstacle is evidence that polling from a checkpoint might miss events. The zero value is none.
type obstacle struct {
	reason string
	// latent means that nothing was written since the checkpoint, so nothing can be missing yet.
	latent bool
	// repair is the statement that resolves reused positions. Other obstacles can only be accepted.
	repair string
}

func (o obstacle) blocks() bool { return o.reason != "" && !o.latent }

// findObstacle compares a row's checkpoint with its table.
func (c *config) findObstacle(ctx context.Context, conn *pgx.Conn, row *progress.Row) (none obstacle, _ error) {
	if row.Doubt != "" {
		return obstacle{reason: row.Doubt}, nil
	}
	t, err := cursor.Describe(ctx, conn, c.Position, row.OID)
	if errors.Is(err, pgx.ErrNoRows) {
		return obstacle{reason: fmt.Sprintf("the table with OID %d no longer has a column %s that owns a sequence", row.OID, c.Position)}, nil
	}
	if err != nil {
		return none, err
	}
	if row.Fresh { // it joined after the other tables' checkpoint, and is sent from its first row
		return none, nil
	}
	if !row.HasCheckpoint() {
		return obstacle{reason: fmt.Sprintf("%s has no checkpoint yet", t.Name)}, nil
	}
	seen, reset, err := row.Check(ctx, conn, t)
	if err != nil {
		return none, err
	}
	idle := seen.Last <= row.Settled()
	switch {
	case reset != nil && reset.Mixed:
		return obstacle{reason: "positions were reused: " + reset.Reason, repair: c.store().Repair(t, row)}, nil
	case reset != nil && !reset.Harmless:
		return obstacle{reason: "positions were reused: " + reset.Reason}, nil
	case seen.HasAnchor(), rolledBack(row):
		return none, nil
	case row.Anchor != nil:
		return obstacle{reason: anchorDeleted(t), latent: idle}, nil
	case idle, seen.Lowest != 0 && seen.Lowest <= row.Done+1, row.State.Origin != t.Origin:
		return none, nil
	}
	// The table was empty at the checkpoint, and the next position has no row.
	now, err := t.Activity(ctx, conn)
	if err != nil || now.Deleted <= row.State.Activity.Deleted && now.Storage == row.State.Activity.Storage {
		return none, err
	}
	return obstacle{reason: fmt.Sprintf("rows were deleted from %s after the checkpoint", t.Name)}, nil
}

// rolledBack reports that a release without checkpoints has streamed since this one stored its
// own. The pruner of that release deletes the anchor, which then proves no foreign cleanup.
func rolledBack(row *progress.Row) bool {
	return row.Mode == string(progress.Streams) && row.State.AckedAbove != nil && row.Owner != "" && !progress.KeepsLimit(row.Owner)
}

func anchorDeleted(t *cursor.Table) string {
	return fmt.Sprintf("the last checkpointed row of %s was deleted, so a job other than outbox-pruner may also delete undelivered rows", t.Name)
}

// unrecoverable is the error that exits with code 3, with the statement after which the next start continues.
func (c *config) unrecoverable(cause RecoveryCause, found obstacle) error {
	label, readable := cause, cause == SlotRecreated || cause == RowsNotStreamed
	if readable {
		label = SlotLost
	}
	problem := func(advice string) error {
		return replication.Human.Problem(string(label), "replication slot %q %s, and automatic recovery could miss events: %s. %s",
			c.Name, causeText[cause], found.reason, advice)
	}
	if found.repair != "" {
		return repair.SQL(problem("Raise the sequence and let the next start send every row from the first reused position, "+
			"with duplicates and possibly out of order"), found.repair)
	}
	advice := "The application must write undelivered events again if their rows were deleted. "
	if readable { // after polling, the stream's filter would discard them
		advice += "The slot may still hold some of them, so first accept the slot with " + c.store().ForgetLimitSQL() +
			"; let a relay with -slot.recover=false catch up, and stop it. "
	}
	return repair.SQL(problem(advice+"Then let the next start send what the outbox still has"), c.store().ToPollingSQL())
}

func (c *config) storedDoubt(doubt string) error {
	return repair.SQL(fmt.Errorf("%s. Leave cleanup to outbox-pruner and publish all columns. Then clear this condition", doubt),
		c.store().ClearDoubtSQL())
}
