package source

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// PostgreSQL releases the lock of an idle connection after IdleLimit, and another relay then takes the snapshot.
func TestSnapshotSendsOnlyWhileItsLockIsProven(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		responds := make(chan struct{})
		lock := pgsession.StartHeartbeat("the snapshot's lock", time.Hour, func(context.Context) error {
			<-responds
			return nil
		})
		defer lock.Stop()
		s := &Snapshot{lock: lock}
		if !s.MaySend() {
			t.Error("the snapshot may not send although it has just taken the lock")
		}

		<-time.After(pgsession.IdleLimit - time.Millisecond)
		if s.MaySend() {
			t.Error("the snapshot may send although PostgreSQL is about to release its lock")
		}

		close(responds)
		<-time.After(2 * pgsession.HeartbeatInterval)
		if !s.MaySend() {
			t.Error("the snapshot may not send although PostgreSQL responds again")
		}
	})
}
