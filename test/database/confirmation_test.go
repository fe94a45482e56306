package database_test

import (
	"context"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// awaitConfirmationVerified waits until the slot is confirmed, and the relay's probe has read that. A relay that loses
// PostgreSQL earlier cannot rule out duplicates, and exits with 4 when it is stopped.
func (r *rig) awaitConfirmationVerified(t *testing.T) {
	t.Helper()
	r.awaitConfirmed(t)
	conn, confirmed := r.db.Connect(t), time.Now()
	wait.Until(t, patience, "the relay has probed its slot", func(ctx context.Context) error {
		return conn.QueryRow(ctx, `SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND state = 'idle'
			AND query_start > $1 AND query LIKE '%confirmed_flush_lsn%wait_event_type%'`, confirmed).Scan(nil)
	})
}
