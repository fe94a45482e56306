package visibility

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// A transaction holds the lock on its id until it is visible. Unlike a table, pg_locks shows the
// present, whatever the snapshot is.
const unfinishedSQL = `SELECT pg_catalog.pg_current_snapshot()::text, ` + StandbysSQL + `,
	ARRAY(SELECT transactionid::text::int8 FROM pg_catalog.pg_locks WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND granted)`

const (
	exportedPoll    = 100 * time.Millisecond
	exportedTimeout = 30 * time.Second // of one query
)

// AwaitExported waits until everything that the connection's transaction sees is visible to others.
// The snapshot that a new slot exports is built from the WAL, so it can include commits that still
// wait for a standby. stalled is called repeatedly once the wait exceeds StallLimit.
func AwaitExported(ctx context.Context, conn *pgx.Conn, stalled func(reason error)) error {
	for began := time.Now(); ; {
		standbys, waiting, err := queryExported(ctx, conn)
		if err != nil {
			return fmt.Errorf("check that the snapshot's transactions are visible: %w", err)
		}
		if !waiting {
			return nil
		}
		if waited := time.Since(began); waited >= StallLimit {
			stalled(&Stall{Commit: "a commit in the snapshot", Waited: waited, Standbys: standbys})
		}
		if err := backoff.Sleep(ctx, exportedPoll); err != nil {
			return err
		}
	}
}

func queryExported(ctx context.Context, conn *pgx.Conn) (_ Standbys, waiting bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, exportedTimeout)
	defer cancel()
	var text, names string
	var unfinished []int64
	if err := conn.QueryRow(ctx, unfinishedSQL).Scan(&text, &names, &unfinished); err != nil {
		return "", false, err
	}
	var exported Snapshot
	if err := exported.Parse([]byte(text)); err != nil {
		return "", false, err
	}
	waiting = slices.ContainsFunc(unfinished, func(xid int64) bool { return exported.Ended(uint32(xid)) })
	return Standbys(names), waiting, nil
}
