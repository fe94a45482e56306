package pgsession

import (
	"context"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// watchInterval precedes each lookup. It leaves time to connect before a lock_timeout of two seconds.
const watchInterval = 500 * time.Millisecond

// The waiting backend is found by its role and application_name, because a pooler hides its pid.
const blocksUsSQL = `coalesce(l.pid, 0) IN (SELECT pg_catalog.unnest(pg_catalog.pg_blocking_pids(pid)) FROM pg_catalog.pg_stat_activity
	WHERE wait_event_type = 'Lock' AND datname = pg_catalog.current_database() AND usename = session_user
		AND application_name = pg_catalog.current_setting('application_name'))`

// WatchBlockers calls found, from another goroutine, with the backends that block a statement on one of dial's
// connections. It connects only if the statement takes long. stop ends it, and waits for found to return.
func WatchBlockers(ctx context.Context, dial Dialer, found func(Blockers)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	timer := time.AfterFunc(watchInterval, func() {
		defer close(ended)
		conn, err := dial(ctx)
		if err != nil {
			return
		}
		defer Close(conn) //nolint:errcheck // it only served a message
		for ; err == nil && !conn.IsClosed(); err = backoff.Sleep(ctx, watchInterval) {
			if blockers := holders(ctx, conn, blocksUsSQL); blockers != nil {
				found(blockers)
			}
		}
	})
	return func() {
		if cancel(); !timer.Stop() {
			<-ended
		}
	}
}
