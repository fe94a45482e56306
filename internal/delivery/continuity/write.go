package continuity

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
)

// ErrNotOwner is returned by Raise when no row has the given owner any more.
var ErrNotOwner = errors.New("no progress row is owned by this relay")

// Raised is the result of Raise.
type Raised struct {
	Limit pglogrepl.LSN
	// Barrier is a WAL position after every earlier commit. The commit of Raise's transaction
	// makes a stream pass it, even on an idle server.
	Barrier pglogrepl.LSN
}

// On an idle server, the limit includes this write's own WAL. Otherwise each write would
// require the next. What is left of the margin is too small for an event and a new slot.
const limitSQL = `greatest(slot_seen, $2::text::pg_lsn, CASE WHEN pg_current_wal_insert_lsn() <= $2::text::pg_lsn + 40
	THEN $2::text::pg_lsn + (pg_column_size(p.*) + 192) END)`

// Raise stores a limit of at least acked in one of the owner's rows. The slot may be confirmed up to
// it once the caller's transaction has committed.
func (s Store) Raise(ctx context.Context, conn *pgx.Conn, owner string, acked pglogrepl.LSN) (r Raised, err error) {
	table := s.Table.SQL()
	err = conn.QueryRow(ctx, `UPDATE `+table+` p SET slot_seen = `+limitSQL+`, lease_until = clock_timestamp()
		WHERE owner = $1 AND (name, outbox) = (SELECT name, outbox FROM `+table+` WHERE `+s.rowsSQL()+` AND owner = $1 ORDER BY name DESC, outbox LIMIT 1)
		RETURNING slot_seen::text, pg_current_wal_insert_lsn()::text`, owner, acked.String()).Scan(&r.Limit, &r.Barrier)
	if errors.Is(err, pgx.ErrNoRows) {
		return r, ErrNotOwner
	}
	if err != nil {
		return r, fmt.Errorf("update %s: %w", s.Table, err)
	}
	return r, nil
}

// Stopped records that the owner will not raise the limit again, so that no failover excuses a slot beyond it.
func (s Store) Stopped(ctx context.Context, conn *pgx.Conn, owner string) error {
	if _, err := conn.Exec(ctx, `UPDATE `+s.Table.SQL()+` SET lease_until = '-infinity' WHERE `+s.rowsSQL()+` AND owner = $1`, owner); err != nil {
		return fmt.Errorf("update %s: %w", s.Table, err)
	}
	return nil
}

// ForgetSQL makes the next start accept the slot at whatever position it has.
func (s Store) ForgetSQL() string {
	return `UPDATE ` + s.Table.SQL() + ` SET slot_seen = NULL, filter_until = NULL WHERE ` + s.rowsSQL()
}

// Forget executes ForgetSQL.
func (s Store) Forget(ctx context.Context, conn *pgx.Conn) error {
	return s.exec(ctx, conn, s.ForgetSQL())
}

// Accept replaces the limit with the position of a slot that no relay has read yet.
func (s Store) Accept(ctx context.Context, conn *pgx.Conn, at pglogrepl.LSN, h History) error {
	return s.exec(ctx, conn, `UPDATE `+s.Table.SQL()+` SET slot_seen = `+replication.Literal(at.String())+`, filter_until = NULL,
		owner = `+replication.Literal(Owner("snapshot", h))+`, lease_until = '-infinity' WHERE `+s.rowsSQL())
}

// BeginSnapshot sets Record.SnapshotUnfinished.
func (s Store) BeginSnapshot(ctx context.Context, conn *pgx.Conn) error {
	return s.exec(ctx, conn, `UPDATE `+s.Table.SQL()+` SET state = coalesce(state, '{}') || '{"snapshot_unfinished": true}' WHERE `+s.rowsSQL())
}

// EndSnapshotSQL clears Record.SnapshotUnfinished.
func (s Store) EndSnapshotSQL() string {
	return `UPDATE ` + s.Table.SQL() + ` SET state = state - 'snapshot_unfinished' WHERE ` + s.rowsSQL()
}

// EndSnapshot executes EndSnapshotSQL.
func (s Store) EndSnapshot(ctx context.Context, conn *pgx.Conn) error {
	return s.exec(ctx, conn, s.EndSnapshotSQL())
}

func (s Store) exec(ctx context.Context, conn *pgx.Conn, sql string) error {
	err := briefly.Run(ctx, conn, func(ctx context.Context) error {
		_, err := conn.Exec(ctx, sql)
		return err
	})
	if err != nil {
		return fmt.Errorf("update %s: %w", s.Table, err)
	}
	return nil
}
