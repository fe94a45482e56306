package provision

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// turnTimeout bounds the wait for another -setup. No other statement queues behind it.
const turnTimeout = 2 * time.Minute

// turn keeps two setups apart. Its lock belongs to a transaction on a connection
// of its own, so that it also works through a pooler.
type turn struct {
	// held ends if the lock is lost.
	held      context.Context
	cancel    context.CancelCauseFunc
	runner    *runner
	conn      *pgx.Conn
	heartbeat *pgsession.Heartbeat
}

func (r *runner) awaitTurn(ctx context.Context) (*turn, error) {
	conn, err := r.admin.Dial(ctx)
	if err != nil {
		return nil, err
	}
	if err := lockTurn(ctx, conn); err != nil {
		pgsession.Close(conn) //nolint:errcheck // the first error is the cause
		return nil, fmt.Errorf("wait for another %s to finish: %w", repair.SetupName(), err)
	}
	t := &turn{runner: r, conn: conn}
	t.held, t.cancel = context.WithCancelCause(ctx)
	t.heartbeat = pgsession.StartHeartbeat("the setup's lock", pgsession.IdleLimit, conn.Ping)
	t.heartbeat.OnLoss(t.cancel)
	return t, nil
}

func lockTurn(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout+pgsession.DefaultTimeout)
	defer cancel()
	if err := (pgsession.Tx{LockTimeout: turnTimeout}).Begin(ctx, conn); err != nil {
		return err
	}
	var key int64
	if err := conn.QueryRow(ctx, "SELECT pg_catalog.hashtextextended('outbox-relay -setup', 0)").Scan(&key); err != nil {
		return err
	}
	// The simple protocol leaves no portal with a snapshot, for which the holder's own CREATE INDEX CONCURRENTLY would wait.
	_, err := conn.Exec(ctx, fmt.Sprintf("SELECT pg_catalog.pg_advisory_xact_lock('%d'::int8)", key))
	if pgsession.IsLockTimeout(err) && conn.PgConn().Exec(ctx, "ROLLBACK").Close() == nil {
		return pgsession.AdvisoryBlockers(ctx, conn, key).Explain(err)
	}
	return err
}

// release adds the loss of the lock to the errors of the steps that it has interrupted.
func (t *turn) release() {
	if cause := context.Cause(t.held); cause != nil && !t.heartbeat.Held() && len(t.runner.errs) > 0 {
		t.runner.errs = append(t.runner.errs, cause)
	}
	t.heartbeat.Stop()
	t.cancel(nil)
	pgsession.Close(t.conn) //nolint:errcheck // it only holds the lock
}
