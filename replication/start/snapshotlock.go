package start

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// While a snapshot is taken nobody streams, so the slot itself keeps no second
// relay away. An advisory lock does, held by the replication connection, which
// has its own backend even behind a transaction pooler.
// It is polled for: a session that waits for one holds back vacuum.

// lockKey is the lock's number, as SQL with the slot's name for $1.
const lockKey = `pg_catalog.hashtextextended('outbox-relay snapshot ' || $1, 0)`

// lockIdleLimit releases the lock of a frozen relay. It is longer than pgsession.IdleLimit, because a heartbeat
// would end an exported snapshot, so there is none while the catalog is read before the snapshot is imported.
const lockIdleLimit = 13 * time.Second

// idleLimitSQL sets how long the replication connection may be idle, with or without an exported snapshot.
func idleLimitSQL(limit time.Duration) string {
	return fmt.Sprintf("SELECT %s, pg_catalog.set_config('%s', '%s', false)",
		pgsession.IdleSessionSQL(limit), pgsession.IdleInTransaction, pgsession.Milliseconds(limit))
}

func (s *Session) tryLockSnapshot(ctx context.Context) error {
	return s.execLock(ctx, "acquire", idleLimitSQL(lockIdleLimit)+" WHERE pg_catalog.pg_try_advisory_lock("+lockKey+")")
}

func (s *Session) unlockSnapshot(ctx context.Context) error {
	return s.execLock(ctx, "release", idleLimitSQL(0)+", pg_catalog.pg_advisory_unlock("+lockKey+")")
}

// execLock runs sql on the replication connection, which accepts no query parameters.
func (s *Session) execLock(ctx context.Context, action, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if err := s.link.Exec(ctx, strings.Replace(sql, "$1", pgsession.Literal(s.cfg.Slot), 1)).Close(); err != nil {
		return fmt.Errorf("%s the lock for the snapshot of slot %q: %w", action, s.cfg.Slot, err)
	}
	return nil
}

// keepSnapshotLock holds the lock until the Session is closed, however long the snapshot waits for Kafka.
// While the server is slow to respond, sending only pauses. An exported snapshot must have been imported.
func (s *Session) keepSnapshotLock() {
	s.heartbeat = pgsession.StartHeartbeat("the snapshot's lock", pgsession.DefaultTimeout, func(ctx context.Context) error {
		return s.link.Exec(ctx, "SELECT").Close()
	})
	s.heartbeat.Guard(s.sql.PgConn())
}
