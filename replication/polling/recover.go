package polling

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/replication"
)

// A recovery is a switch to polling and back. It starts with one UPDATE of the progress rows,
// which are true after every commit, so a crash at any step needs no special handling.

// RecoveryCause says why a recovery started.
type RecoveryCause string

// The causes of a recovery.
const (
	SlotMissing     RecoveryCause = "slot_missing"
	SlotLost        RecoveryCause = "slot_lost"
	SlotAhead       RecoveryCause = "slot_ahead"
	SlotRecreated   RecoveryCause = "slot_recreated"
	RowsNotStreamed RecoveryCause = "rows_not_streamed"
)

var causeText = map[RecoveryCause]string{
	SlotMissing:     "does not exist",
	SlotLost:        "was invalidated",
	SlotAhead:       "is ahead of the server's WAL",
	SlotRecreated:   "may have been recreated",
	RowsNotStreamed: "may lack rows that the publication left out",
}

// RecoveryStarted is the error that ends a streaming session after the switch to polling.
type RecoveryStarted struct{ Cause RecoveryCause }

func (r *RecoveryStarted) Error() string {
	return "the replication slot " + causeText[r.Cause] + "; polling from the last checkpoint"
}

// Recover switches to polling if the slot is unusable, and returns why. It also drops such a
// slot. It returns no cause if the slot is usable, the tables are already polled, or there is no
// checkpoint yet. If the tables may lack events, it returns an error of class Human.
func Recover(ctx context.Context, cfg Config) (cause RecoveryCause, err error) {
	err = cfg.withCheckpoints(ctx, func(ctx context.Context, conn *pgx.Conn, rows []progress.Row) error {
		// The rows were read first: if another relay replaces the slot, their versions change.
		_, unusable, err := cfg.readSlot(ctx, conn)
		if err != nil || unusable == "" {
			return err
		}
		switched, err := cfg.switchToPolling(ctx, conn, rows, unusable)
		if err != nil {
			return err
		}
		if switched {
			cause = unusable
		}
		if err := cfg.dropUnusableSlot(ctx, conn); err != nil {
			cfg.Log.Warn().Err(err).Msg("cannot drop the unusable replication slot yet; polling continues")
		}
		return nil
	})
	return cause, err
}

// ErrNoCheckpoint is returned by CheckRecovery until a relay has run with Config.Recover.
var ErrNoCheckpoint = errors.New("there is no checkpoint yet; the relay writes one as soon as it has caught up with -slot.recover")

// CheckRecovery returns nil if the loss of the slot could be recovered now. It changes nothing.
func CheckRecovery(ctx context.Context, cfg Config) error {
	return cfg.withCheckpoints(ctx, func(ctx context.Context, conn *pgx.Conn, rows []progress.Row) error {
		for _, row := range rows {
			switch {
			case row.Mode == string(Polls) && !row.Fresh:
				continue
			case !hasCheckpoint(&row):
				return ErrNoCheckpoint
			case row.Doubt != "":
				return cfg.storedDoubt(row.Doubt)
			}
			reason, err := cfg.obstacle(ctx, conn, &row)
			if err != nil {
				return err
			}
			if reason != "" {
				return errors.New(reason)
			}
		}
		return nil
	})
}

// withCheckpoints connects, checks the setup and calls do with the progress rows.
func (c *Config) withCheckpoints(ctx context.Context, do func(context.Context, *pgx.Conn, []progress.Row) error) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := c.Dial(ctx)
	if err != nil {
		return err
	}
	defer replication.CloseSQL(conn) //nolint:errcheck // nothing depends on it
	if _, err := c.tablesOf(ctx, conn); err != nil {
		return err
	}
	rows, err := c.store().Load(ctx, conn)
	if err != nil {
		return err
	}
	if len(rows) > 0 && !rows[0].Migrated {
		return c.notMigrated()
	}
	return do(ctx, conn, rows)
}

func (c *Config) notMigrated() error {
	return c.problem("polling_setup", remedy(fmt.Errorf("%s lacks the columns that -slot.recover needs", c.Progress), progress.MigrationSQL(c.Progress)))
}

// hasCheckpoint is false for the position that the setup SQL stores, because older rows may
// still wait in the slot, and for one that streaming without -slot.recover has left behind.
func hasCheckpoint(row *progress.Row) bool { return !row.Fresh && row.Start != nil }

// startRecovery returns a *RecoveryStarted, or why it cannot start, or nil without a checkpoint.
func (c *Crossing) startRecovery(ctx context.Context, cause RecoveryCause) error {
	ctx, cancel := asking(ctx)
	defer cancel()
	rows, err := c.cfg.store().Load(ctx, c.conn)
	if err != nil {
		return passing(err)
	}
	if slices.ContainsFunc(rows, func(r progress.Row) bool { return r.Owner != c.cfg.Owner }) {
		return errLeaseLost
	}
	switched, err := c.cfg.switchToPolling(ctx, c.conn, rows, cause)
	if switched {
		return &RecoveryStarted{cause}
	}
	return err
}

const toPollingSQL = `UPDATE $progress SET mode = 'polling', filter_until = NULL, slot_seen = NULL, doubt = NULL, ` +
	`owner = NULL, lease_until = '-infinity', version = version + 1 WHERE mode = 'replication' AND name = `

// switchToPolling switches all rows or none. It does nothing unless one is streamed and has a checkpoint.
func (c *Config) switchToPolling(ctx context.Context, conn *pgx.Conn, rows []progress.Row, cause RecoveryCause) (switched bool, err error) {
	rows = slices.DeleteFunc(rows, func(r progress.Row) bool { return r.Mode != string(Streams) })
	if !slices.ContainsFunc(rows, func(r progress.Row) bool { return hasCheckpoint(&r) }) {
		return false, nil
	}
	err = pinned(ctx, conn, func(ctx context.Context) error {
		for _, row := range rows {
			// The update comes first, so that an outdated row is never the ground for a refusal.
			tag, err := conn.Exec(ctx, c.fill(toPollingSQL)+`$1 AND outbox = $2::oid AND version = $3`, c.Name, row.OID, row.Version)
			if err != nil {
				return fmt.Errorf("switch to polling: %w", err)
			}
			if tag.RowsAffected() == 0 {
				return ErrModeChanged
			}
			reason, err := c.obstacle(ctx, conn, &row)
			if err != nil {
				return err
			}
			if reason != "" {
				return c.unrecoverable(cause, reason)
			}
		}
		return nil
	})
	return err == nil, err
}

// obstacle returns why polling from a row's checkpoint might miss events, or "".
func (c *Config) obstacle(ctx context.Context, conn *pgx.Conn, row *progress.Row) (string, error) {
	if row.Doubt != "" {
		return row.Doubt, nil
	}
	t, err := c.store().Describe(ctx, conn, row.OID)
	if err != nil {
		return "", err
	}
	if !hasCheckpoint(row) {
		return fmt.Sprintf("%s has no checkpoint yet", t.Name), nil
	}
	seen, reset, err := t.CheckRow(ctx, conn, row)
	switch {
	case err != nil:
		return "", err
	case reset != nil && !reset.Harmless:
		return "positions were reused: " + reset.Reason, nil
	case seen.HasAnchor(), seen.Last <= row.Settled():
		return "", nil
	case row.Anchor != nil:
		return anchorDeleted(t), nil
	case seen.Lowest != 0 && seen.Lowest <= row.Done+1, row.State.Origin != t.Origin:
		return "", nil
	}
	// The table was empty at the checkpoint, and the next position has no row.
	now, err := t.Activity(ctx, conn)
	if err != nil || now.Deleted <= row.State.Activity.Deleted && now.Storage == row.State.Activity.Storage {
		return "", err
	}
	return fmt.Sprintf("rows were deleted from %s after the checkpoint", t.Name), nil
}

func anchorDeleted(t *progress.Table) string {
	return fmt.Sprintf("the last checkpointed row of %s was deleted, so a job other than outbox-pruner may also delete undelivered rows", t.Name)
}

func (c *Config) unrecoverable(cause RecoveryCause, reason string) error {
	label := cause
	if cause == SlotRecreated || cause == RowsNotStreamed {
		label = SlotLost
	}
	return remedy(replication.Human.Problem(string(label),
		"replication slot %q %s, and the outbox may not have all missing events: %s. The application must write deleted events again. "+
			"This statement accepts that, and lets the next start send what the outbox still has", c.Name, causeText[cause], reason),
		c.fill(toPollingSQL)+replication.Literal(c.Name))
}

func (c *Config) storedDoubt(doubt string) error {
	return remedy(fmt.Errorf("%s. Fix that first", doubt), c.fill(`UPDATE $progress SET doubt = NULL WHERE name = `)+replication.Literal(c.Name))
}
