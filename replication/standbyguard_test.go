package replication_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
)

const noWalsenderSQL = `SELECT NOT EXISTS (SELECT FROM pg_stat_replication)`

// withAbsentStandby returns a database on a server of its own, where only commitSynchronously waits for the standby.
func withAbsentStandby(t *testing.T) *pgtest.DB {
	t.Helper()
	settings := map[string]string{"synchronous_standby_names": "absent", "synchronous_commit": "local"}
	return pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{Settings: settings}))
}

func setStandbys(t *testing.T, db *pgtest.DB, names string) {
	t.Helper()
	db.Exec(t, `ALTER SYSTEM SET synchronous_standby_names = '`+names+`'`)
	db.Exec(t, `SELECT pg_reload_conf()`)
	awaitTrue(t, db, `SELECT current_setting('synchronous_standby_names') = $1`, names)
}

func requireRefusal(t *testing.T, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "matches the relay") || errclass.Of(err) != errclass.Transient {
		t.Fatalf("got %v, want a transient refusal to be a synchronous standby", err)
	}
}

func TestStreamEndsInsteadOfReleasingACommit(t *testing.T) {
	t.Parallel()
	db := withAbsentStandby(t)
	cfg := unprivileged(t, db)
	stream := open(t, cfg)
	h := observe(stream)
	done := runUntilCleanup(t, stream, h)
	commit := insertSynchronously(t, db, 1)

	setStandbys(t, db, `ANY 1 (absent, "Relay Under Test")`)
	select {
	case err := <-done:
		requireRefusal(t, err)
	case <-time.After(testTimeout):
		t.Fatal("the stream is still running")
	}
	h.wantNoRow(t)
	if until := h.until.Load(); !until.IsZero() {
		t.Errorf("the lease lasts until %s", until)
	}
	awaitTrue(t, db, noWalsenderSQL)
	awaitTrue(t, db, `SELECT wait_event = 'SyncRep' FROM pg_stat_activity WHERE pid = $1`, commit.pid)
	commit.release(t)

	link, err := replication.Connect(t.Context(), &cfg.Config)
	if err != nil {
		t.Fatal(err)
	}
	defer link.Close()
	requireRefusal(t, link.Start(t.Context(), 0))
}

// The owner calls nothing here, as while it waits for a commit to the progress table.
func TestWalsenderEndsWhileTheOwnerIsBlocked(t *testing.T) {
	t.Parallel()
	db := withAbsentStandby(t)
	db.Exec(t, `ALTER DATABASE `+db.Name+` SET wal_sender_timeout = 0`) // or the server would end the session itself
	stream := open(t, unprivileged(t, db))

	setStandbys(t, db, "*")
	changed := time.Now()
	awaitTrue(t, db, noWalsenderSQL)
	timed.AtMost(t, "ending the walsender", time.Since(changed), 2*time.Second)

	h := observe(stream)
	requireRefusal(t, stream.Finish(t.Context(), h))
	requireRefusal(t, stream.Run(t.Context(), t.Context(), h, h))
	if err := stream.Close(); err != nil {
		t.Error(err)
	}
}
