package pinnedsql

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// tableLockTimeout bounds the wait for the lock on one outbox, during which the others are not served.
// A caller that gets an error for which pgsession.IsLockTimeout is true returns to that table later.
const tableLockTimeout = 50 * time.Millisecond

var tableLockSQL = "SELECT pg_catalog.set_config('lock_timeout', '" + pgsession.Milliseconds(tableLockTimeout) + "', true)"

// OnTable is Pinned for the queries on one outbox.
func OnTable(ctx context.Context, conn *pgx.Conn, do func(context.Context) error) error {
	return Within(ctx, conn, tableLockTimeout, do)
}

// Glance is a cheaper Transact, for a read that depends on no pinned setting.
func Glance(ctx context.Context, conn *pgx.Conn, read Statement) error {
	_, err := execute(ctx, conn, []Statement{{SQL: tableLockSQL}, read}, make([]string, 2))
	return err
}

// UnlessLocked is OnTable for reads inside an open transaction, which survives a locked table and keeps none of their locks.
func UnlessLocked(ctx context.Context, conn *pgx.Conn, read func() error) (locked bool, _ error) {
	if _, err := conn.Exec(ctx, "SAVEPOINT unless_locked; "+tableLockSQL); err != nil {
		return false, err
	}
	err := read()
	if locked = pgsession.IsLockTimeout(err); err != nil && !locked {
		return false, err
	}
	_, err = conn.Exec(ctx, "ROLLBACK TO unless_locked; RELEASE unless_locked")
	return locked, err
}

// Briefly makes lock, which runs in an open transaction, wait no longer than OnTable does. Later statements wait without a limit.
func Briefly(ctx context.Context, conn *pgx.Conn, lock func() error) error {
	if _, err := conn.Exec(ctx, tableLockSQL); err != nil {
		return err
	}
	if err := lock(); err != nil {
		return Classify(err)
	}
	_, err := conn.Exec(ctx, "SET LOCAL lock_timeout = 0")
	return err
}
