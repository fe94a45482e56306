package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/delivery/continuity"
	"github.com/outbox-relay/outbox-relay/internal/delivery/progress"
	"github.com/outbox-relay/outbox-relay/internal/delivery/tracking"
	"github.com/outbox-relay/outbox-relay/internal/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/setup/repair"
	"github.com/outbox-relay/outbox-relay/replication"
)

// A table can be relayed by polling and from the WAL by turns, while applications write.
// Its row of progress names the mode, and one UPDATE changes that, so a relay that
// ends at any moment leaves a row that is true.

// Stored is what a relay's progress rows say as a whole.
type Stored struct {
	Mode tracking.Mode
	// Fresh reports that nothing proves the rows' starting position: no relay has stored progress,
	// and the setup did not find a first start.
	Fresh bool
	// RecoverySetUp reports that the setup or an earlier relay has turned slot recovery on.
	RecoverySetUp bool
	// SlotRecorded reports that a row can hold the slot's continuity.
	SlotRecorded bool
}

// ErrUnreadable marks a progress table that exists, but is locked, not granted or hidden by row-level security.
var ErrUnreadable = errors.New("the progress table cannot be read")

// Inspect reads the progress table. All rows of a relay have the same mode.
func Inspect(ctx context.Context, conn *pgx.Conn, cfg tracking.Config) (s Stored, _ error) {
	var exists, migrated, hidden bool
	// By the catalog, which a role may read that has no privilege on the schema.
	err := conn.QueryRow(ctx, `SELECT count(*) > 0, count(a.attnum) > 0, coalesce(bool_or(row_security_active(c.oid)), false)
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
			LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attname = 'skipped'
		WHERE n.nspname = $1 AND c.relname = $2`, cfg.Progress.Schema, cfg.Progress.Table).Scan(&exists, &migrated, &hidden)
	if err == nil && hidden {
		return s, cfg.Problem("polling_setup", tracking.Remedy(fmt.Errorf("%w: row-level security applies to %s", ErrUnreadable, cfg.Progress),
			repair.WithLockTimeout("ALTER TABLE "+cfg.Progress.SQL()+" DISABLE ROW LEVEL SECURITY")))
	}
	if err == nil && exists {
		fresh, recovery := "fresh", "false"
		if migrated {
			fresh, recovery = "fresh AND (mode <> 'polling' OR start_position IS NULL)", "checkpoint_at IS NOT NULL OR state -> 'recover' = 'true'"
		}
		// One row with progress is enough: the others belong to tables that were added later.
		err = pgsession.Tx{LockTimeout: 5 * time.Second}.Run(ctx, conn, func(ctx context.Context) error {
			return conn.QueryRow(ctx, `SELECT coalesce(max(mode) FILTER (WHERE name = $1 AND NOT `+progress.DroppedSQL+`), max(mode) FILTER (WHERE name = $1), ''),
					coalesce(bool_and(`+fresh+`) FILTER (WHERE name = $1), false), coalesce(bool_or(`+recovery+`), false), count(*) > 0
				FROM `+cfg.Progress.SQL()+` WHERE name IN ($1, $2)`, cfg.Name, continuity.RowName(cfg.Name)).
				Scan(&s.Mode, &s.Fresh, &s.RecoverySetUp, &s.SlotRecorded)
		})
		s.SlotRecorded = s.SlotRecorded && migrated
	}
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == sqlStateLockNotAvailable {
		return s, replication.Transient.Problem("lock_timeout", "%w: %s is locked", ErrUnreadable, cfg.Progress)
	}
	if err != nil && replication.Reason(err) == "privilege" {
		role := replication.Quote(conn.Config().User)
		err = tracking.Remedy(fmt.Errorf("%w: %w", ErrUnreadable, err), "GRANT USAGE ON SCHEMA "+replication.Quote(cfg.Progress.Schema)+" TO "+role, "GRANT SELECT ON "+cfg.Progress.SQL()+" TO "+role)
	}
	if err != nil {
		return Stored{}, fmt.Errorf("read the current mode from %s: %w", cfg.Progress, err)
	}
	return s, nil
}

const sqlStateLockNotAvailable = "55P03"

// ModeOf connects and returns the mode of the progress rows.
func ModeOf(ctx context.Context, cfg tracking.Config) (tracking.Mode, error) {
	return pgsession.Query(ctx, cfg.Dial, tracking.AskTimeout, func(ctx context.Context, conn *pgx.Conn) (tracking.Mode, error) {
		stored, err := Inspect(ctx, conn, cfg)
		return stored.Mode, err
	})
}
