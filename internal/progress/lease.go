package progress

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/pinnedsql"
)

// ErrLeaseLost is returned when another relay has taken over, or the server is not the
// one that it was: what this process remembers counts for nothing then.
var ErrLeaseLost = errclass.Transient.Problem("lease_lost", "the progress row was changed by another relay, an operator or a failover; resuming from the stored progress")

// ErrModeChanged is returned by Open and Cross when the progress table names the other mode.
// The caller should call ModeOf again.
var ErrModeChanged = errclass.Transient.Problem("lease_lost", "another relay has switched the mode")

// takeSQL acquires all of the given rows or none, unless they changed after they were loaded.
// It never waits for a lock. A leader renews only some of its rows, so a lease on any row counts.
const takeSQL = `WITH free AS MATERIALIZED (
	SELECT outbox FROM $progress WHERE name = $1 AND (outbox::oid, xmin::text::int8) IN (SELECT * FROM unnest($4::oid[], $5::int8[]))
		AND NOT EXISTS (SELECT FROM $progress WHERE name = $1 AND ` + leasedSQL + `) FOR UPDATE SKIP LOCKED
)
UPDATE $progress SET owner = $2, version = version + 1, lease_until = clock_timestamp() + $3 $more
WHERE name = $1 AND outbox = ANY ($4::oid[]::regclass[]) AND (SELECT count(*) FROM free) = cardinality($4::oid[])`

// leasedSQL matches a row that another relay than $2 holds. An infinite lease marks a halted table instead.
const leasedSQL = `lease_until >= clock_timestamp() AND isfinite(lease_until) AND owner IS DISTINCT FROM $2`

// A filter_until in the future is that of another server. Polling does not use it, and must call no WAL function.
const filterUntilSQL = `, filter_until = CASE WHEN filter_until <= pg_current_wal_insert_lsn() THEN filter_until END`

// checkpointSQL completes takeSQL. It tells the pruner, and later sessions, whether the row
// will be kept current.
func (s Store) checkpointSQL(mode Mode) string {
	switch {
	case s.Recover:
		return `, checkpoint_at = CASE WHEN mode = 'polling' OR start_position IS NOT NULL AND NOT fresh THEN coalesce(checkpoint_at, now()) END`
	case mode == Streams:
		return `, checkpoint_at = NULL, slot_seen = NULL, doubt = NULL, start_position = NULL`
	}
	return `, checkpoint_at = NULL`
}

// Take acquires the progress rows of tables, and returns them with their previous Owner and XID.
// It returns none if another relay holds the lease. A leader calls it again for tables that join later.
func (s Store) Take(ctx context.Context, conn *pgx.Conn, mode Mode, lease time.Duration, tables []uint32) (taken map[uint32]*Row, err error) {
	err = pinnedsql.Pinned(ctx, conn, func(ctx context.Context) error {
		before, err := s.loadRows(ctx, conn, s.LoadSummary, mode, tables)
		if err != nil {
			return err
		}
		var xids []int64
		for _, oid := range tables {
			xids = append(xids, int64(before[oid].XID))
		}
		more := ""
		if mode == Streams {
			more = filterUntilSQL
		}
		if before[tables[0]].Migrated {
			more += s.checkpointSQL(mode)
		}
		tag, err := conn.Exec(ctx, s.fill(strings.Replace(takeSQL, "$more", more, 1)), s.Relay, s.Owner, lease, tables, xids)
		if err != nil {
			return fmt.Errorf("acquire the lease: %w", err)
		}
		if tag.RowsAffected() == 0 {
			return nil
		}
		if taken, err = s.loadRows(ctx, conn, s.Load, mode, tables); err != nil {
			return err
		}
		for oid, r := range taken {
			r.Owner, r.XID = before[oid].Owner, before[oid].XID
		}
		return nil
	})
	return taken, err
}

// loadRows returns the rows of tables, or an error if waiting for their lease is pointless.
func (s Store) loadRows(ctx context.Context, conn *pgx.Conn, load func(context.Context, *pgx.Conn) ([]Row, error),
	mode Mode, tables []uint32,
) (map[uint32]*Row, error) {
	rows, err := load(ctx, conn)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r Row) bool { return r.Dropped })
	wanted := slices.Sorted(slices.Values(tables))
	found := make(map[uint32]*Row, len(tables))
	for _, r := range rows {
		if r.Halted != "" {
			return nil, pinnedsql.Changed(errors.New(r.Halted))
		}
		if _, isWanted := slices.BinarySearch(wanted, r.OID); isWanted {
			found[r.OID] = &r
		}
	}
	if err := s.CheckMode(rows, mode); err != nil {
		return nil, err
	}
	if len(found) == 0 || len(found) != len(tables) {
		return nil, pinnedsql.Changed(errors.New("an outbox table or its progress row was removed while the lease was acquired"))
	}
	for _, r := range found {
		if r.Mode != string(mode) { // it was added after Tidy
			return nil, ErrModeChanged
		}
	}
	return found, nil
}

// Leader returns the other relay that holds the lease, and for how long. held is false if none does.
func (s Store) Leader(ctx context.Context, conn *pgx.Conn) (owner string, left time.Duration, held bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, pinnedsql.Timeout)
	defer cancel()
	err = conn.QueryRow(ctx, s.fill(`SELECT coalesce(owner, ''), greatest(lease_until - clock_timestamp(), '0') FROM $progress
		WHERE name = $1 AND `+leasedSQL+` ORDER BY lease_until DESC LIMIT 1`), s.Relay, s.Owner).Scan(&owner, &left)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return "", 0, false, pinnedsql.Classify(fmt.Errorf("look up the lease: %w", err))
	}
	return owner, left, err == nil, nil
}

// Blockers returns the backends that lock the relay's rows, such as that of a leader whose host has vanished.
// It must not run in a transaction.
func (s Store) Blockers(ctx context.Context, conn *pgx.Conn) pgsession.Blockers {
	return pgsession.RowBlockers(ctx, conn, s.Table.SQL(), "name IN ($1, $2)", s.Relay, SlotRowName(s.Relay))
}

// Explain adds Blockers to a lock timeout.
func (s Store) Explain(ctx context.Context, conn *pgx.Conn, err error) error {
	if !pgsession.IsLockTimeout(err) {
		return err
	}
	return s.Blockers(ctx, conn).Explain(err)
}
