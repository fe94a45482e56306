package e2e_test

import (
	"context"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// TestIdleOutboxFreesWAL writes much to another table, and to another database, while the outbox is idle.
func TestIdleOutboxFreesWAL(t *testing.T) {
	t.Parallel()
	r, other := newRig(t, setup{}), newRig(t, setup{})
	p := r.stream(t)
	for _, busy := range []*rig{r, other} {
		busy.run(t, `CREATE TABLE busy AS SELECT n, repeat('x', 200) FROM generate_series(1, 100000) n`) // more than 20 MB
		wait.Until(t, patience, "the server keeps little WAL for the slot", func(ctx context.Context) error {
			// A checkpoint logs the running transactions, without which the server cannot move restart_lsn on.
			r.run(t, `CHECKPOINT`)
			return r.holds(`pg_current_wal_lsn() - restart_lsn < 2 << 20`)(ctx)
		})
	}
	p.AwaitReady(t)
	p.Stop(t)
}

// TestFastShutdownDoesNotWaitForTheRelay: the server waits at its end until every walsender's client has confirmed all.
// One relay is idle, the other one waits for Kafka.
func TestFastShutdownDoesNotWaitForTheRelay(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{})
	idle, waiting := newRig(t, setup{server: server}), newRig(t, setup{server: server, dead: true})
	idle.stream(t)
	p := waiting.stream(t)
	waiting.insert(t, "a")
	p.AwaitUnacked(t, 1)
	idle.run(t, `CREATE TABLE other AS SELECT n FROM generate_series(1, 10000) n`)
	const limit = 30 * time.Second // half of wal_sender_timeout, after which the server gives them up
	if err := server.Stop(wait.Context(t, limit), pgserver.Fast); err != nil {
		t.Errorf("fast shutdown: %v", err)
	}
}
