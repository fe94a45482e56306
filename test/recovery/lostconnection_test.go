package recovery_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const checkpointDisconnected = "lost the connection that stores the progress; events are still relayed, and WAL is retained meanwhile"

// requireStreamOutlives runs a fault that takes the checkpoint's connection away and admits no new one until it ends.
func requireStreamOutlives(t *testing.T, d *deployment.Deployment, relay *proctest.Relay, fault func() (end func())) {
	t.Helper()
	const walsenderSQL = `SELECT coalesce(active_pid, 0) FROM pg_replication_slots`
	awaitConfirmation := func() {
		d.Await(`SELECT confirmed_flush_lsn >= $1::text::pg_lsn FROM pg_replication_slots`,
			deployment.Query[string](d, `SELECT pg_current_wal_lsn()::text`))
	}
	deliver := func() {
		d.StartWriting()
		d.AwaitWrites()
		d.StopWriting()
		d.AwaitDelivery()
	}
	deliver()
	awaitConfirmation() // so the fault interrupts no commit of a checkpoint, whose outcome the relay would not know
	walsender := deployment.Query[int](d, walsenderSQL)

	end := fault()
	relay.Await(t, 0, checkpointDisconnected)
	deliver()
	if deployment.Query[bool](d, `SELECT confirmed_flush_lsn > (SELECT max(slot_seen) FROM outbox_relay) FROM pg_replication_slots`) {
		t.Error("the slot was confirmed beyond the stored limit, so a restart would take it for a replaced one")
	}
	end()
	awaitConfirmation()
	if now := deployment.Query[int](d, walsenderSQL); now != walsender {
		t.Errorf("the relay lost its session: the slot had walsender %d, and now has %d", walsender, now)
	}
	if err := d.Judge().ExactlyOnce(); err != nil {
		t.Error(err)
	}
}

// Operators make room on a full server by terminating connections, and the application takes that room at once.
func TestStreamOutlivesItsSQLConnectionsOnAFullServer(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay().Listening(t)
	awaitMode(t, relay, "replication")
	disconnect := func() func() {
		d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 0`)
		d.Exec(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'outbox_relay' AND backend_type = 'client backend'`)
		return func() { d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT -1`) }
	}
	requireStreamOutlives(t, d, relay, disconnect)

	// A stop in that state cannot confirm the events, so it must not look like a graceful one.
	mark := relay.Mark()
	disconnect()
	relay.Await(t, mark, checkpointDisconnected)
	d.StartWriting()
	d.AwaitDelivery()
	relay.Send(t, syscall.SIGTERM)
	relay.MustEnd(t, 4, "sent again", "too many connections")
}

// A password that is being rotated rejects new logins too, and leaves the replication connection open.
func TestStreamOutlivesItsSQLConnectionsWhileLoginsAreRejected(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay().Listening(t)
	awaitMode(t, relay, "replication")
	disconnect := func() func() {
		d.Exec(`ALTER ROLE outbox_relay NOLOGIN`)
		d.Exec(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'outbox_relay' AND backend_type = 'client backend'`)
		return func() { d.Exec(`ALTER ROLE outbox_relay LOGIN`) }
	}
	requireStreamOutlives(t, d, relay, disconnect)

	mark := relay.Mark()
	disconnect()
	relay.Await(t, mark, checkpointDisconnected)
	d.StartWriting()
	d.AwaitDelivery()
	relay.Send(t, syscall.SIGTERM)
	relay.MustEnd(t, 4, "sent again", "not permitted to log in")
}

// PgBouncer disconnects a client that has waited for a server connection for query_wait_timeout.
func TestStreamOutlivesAPoolersQueueTimeout(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	dsn := pooler.StartWithReplication(t, d.Server, pooler.Transaction)
	relay := d.Relay("-database.url", dsn("postgres")).Listening(t)
	awaitMode(t, relay, "replication")
	requireStreamOutlives(t, d, relay, func() func() {
		release := pooler.Occupy(t, dsn("postgres"))
		pooler.Set(t, dsn, "query_wait_timeout = 1")
		return release
	})
}

// During a shutdown, PgBouncer queues the checkpoint's queries as if the server were busy, while the server waits for the confirmation.
func TestServerBehindAPoolerShutsDown(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay("-database.url", pooler.StartWithReplication(t, d.Server, pooler.Transaction)("postgres")).Listening(t)
	awaitMode(t, relay, "replication")
	d.StartWriting()
	d.AwaitDelivery()
	const queryWaitTimeout = 2 * time.Minute // PgBouncer's default, after which it would disconnect the relay
	if err := d.Server.Restart(wait.Context(t, queryWaitTimeout/2), pgserver.Fast); err != nil {
		t.Fatal(err)
	}
	d.AwaitWrites()
	d.RequireDelivered()
}
