package pgsession

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// IsLockTimeout reports whether a statement failed because of lock_timeout or NOWAIT.
func IsLockTimeout(err error) bool {
	const lockNotAvailable = "55P03"
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == lockNotAvailable
}

// Blocker is a backend that holds a lock. PostgreSQL hides the last three fields of another role's
// backend from a role without pg_read_all_stats.
type Blocker struct {
	PID         int32 // 0 for a prepared transaction
	Application string
	Role        string
	Address     string
	State       string
	Open        time.Duration // the age of its transaction
}

func (b Blocker) String() string {
	if b.PID == 0 {
		return "a prepared transaction (see pg_prepared_xacts)"
	}
	var details []string
	if b.Application != "" {
		details = append(details, fmt.Sprintf("application %q", b.Application))
	}
	if b.Role != "" {
		details = append(details, "role "+b.Role)
	}
	if b.Address != "" {
		details = append(details, "from "+b.Address)
	}
	if b.State != "" {
		details = append(details, b.State)
	}
	if b.Open > 0 {
		details = append(details, "transaction open for "+b.Open.String())
	}
	if len(details) == 0 {
		return fmt.Sprintf("backend %d", b.PID)
	}
	return fmt.Sprintf("backend %d (%s)", b.PID, strings.Join(details, ", "))
}

// Blockers are the holders of a lock, with the oldest transaction first. Those whose age is unknown precede the others,
// because a session of the caller's own role may only have been queued behind the caller.
//
// The functions that return them serve a message about another failure. They return nil if the lock
// is free by now or the lookup fails. The connection must not be in a transaction.
type Blockers []Blocker

// String names the first few holders, and is empty without any.
func (all Blockers) String() string {
	const maxNamed = 3
	var names []string
	for _, b := range all[:min(len(all), maxNamed)] {
		names = append(names, b.String())
	}
	if len(all) > maxNamed {
		names = append(names, fmt.Sprintf("%d more", len(all)-maxNamed))
	}
	return strings.Join(names, ", ")
}

// Explain appends the holders, if there are any, to err.
func (all Blockers) Explain(err error) error {
	if len(all) == 0 || err == nil {
		return err
	}
	return fmt.Errorf("%w; blocked by %s", err, all)
}

// LockMode is a mode of a table lock, as pg_locks spells it.
type LockMode string

// The modes that the relay, the pruner and the setup request.
const (
	AccessShare          LockMode = "AccessShareLock"          // SELECT
	RowExclusive         LockMode = "RowExclusiveLock"         // INSERT, UPDATE and DELETE
	ShareUpdateExclusive LockMode = "ShareUpdateExclusiveLock" // CREATE INDEX CONCURRENTLY
	AccessExclusive      LockMode = "AccessExclusiveLock"      // most DDL
)

// conflicts lists the modes that block each mode, as an array.
var conflicts = map[LockMode]string{
	AccessShare:          "{AccessExclusiveLock}",
	RowExclusive:         "{ShareLock,ShareRowExclusiveLock,ExclusiveLock,AccessExclusiveLock}",
	ShareUpdateExclusive: "{ShareUpdateExclusiveLock,ShareLock,ShareRowExclusiveLock,ExclusiveLock,AccessExclusiveLock}",
	AccessExclusive: "{AccessShareLock,RowShareLock,RowExclusiveLock,ShareUpdateExclusiveLock,ShareLock,ShareRowExclusiveLock," +
		"ExclusiveLock,AccessExclusiveLock}",
}

const thisDatabaseSQL = `l.database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())`

// TableBlockers returns the backends that keep a statement from locking a table, or one of its partitions
// or children, in a mode. The table's name is quoted for SQL.
func TableBlockers(ctx context.Context, conn *pgx.Conn, table string, wanted LockMode) Blockers {
	return holders(ctx, conn, `l.locktype = 'relation' AND `+thisDatabaseSQL+` AND l.mode = ANY ($2::text::text[]) AND l.relation IN (
		WITH RECURSIVE tree(oid) AS (SELECT pg_catalog.to_regclass($1)::oid
			UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN tree ON inhparent = tree.oid)
		SELECT oid FROM tree)`, table, conflicts[wanted])
}

// RowBlockers returns the backends that keep an UPDATE from locking the rows of a table that match a condition:
// those that lock the whole table, or else those that have updated or locked one of the rows.
func RowBlockers(ctx context.Context, conn *pgx.Conn, table, condition string, args ...any) Blockers {
	if found := TableBlockers(ctx, conn, table, RowExclusive); len(found) > 0 {
		return found
	}
	return holders(ctx, conn, `l.locktype = 'transactionid' AND l.mode = 'ExclusiveLock'
		AND l.transactionid::text IN (SELECT xmax::text FROM `+table+` WHERE `+condition+`)`, args...)
}

// AdvisoryBlockers returns the backends that hold the advisory lock with a bigint key.
func AdvisoryBlockers(ctx context.Context, conn *pgx.Conn, key int64) Blockers {
	return holders(ctx, conn, `l.locktype = 'advisory' AND `+thisDatabaseSQL+` AND l.objsubid = 1
		AND (l.classid::int8 << 32 | l.objid::int8) = $1::int8`, key)
}

// holders returns the other backends that were granted a lock l that matches the condition.
func holders(ctx context.Context, conn *pgx.Conn, condition string, args ...any) (found Blockers) {
	lookup := Tx{ReadOnly: true, LockTimeout: 100 * time.Millisecond, Timeout: 5 * time.Second}
	err := lookup.Run(ctx, conn, func(ctx context.Context) error {
		rows, err := conn.Query(ctx, `SELECT coalesce(held.pid, 0), coalesce(a.application_name, ''), coalesce(a.usename::text, ''),
				coalesce(pg_catalog.host(a.client_addr), ''), coalesce(a.state, ''),
				coalesce(pg_catalog.date_trunc('second', pg_catalog.clock_timestamp() - a.xact_start), '0')
			FROM (SELECT DISTINCT l.pid FROM pg_catalog.pg_locks l
				WHERE l.granted AND l.pid IS DISTINCT FROM pg_catalog.pg_backend_pid() AND `+condition+`) held
			LEFT JOIN pg_catalog.pg_stat_activity a USING (pid) ORDER BY a.xact_start NULLS FIRST, 1`, args...)
		if err == nil {
			found, err = pgx.CollectRows(rows, pgx.RowToStructByPos[Blocker])
		}
		return err
	})
	if err != nil || len(found) == 0 {
		return nil
	}
	return found
}
