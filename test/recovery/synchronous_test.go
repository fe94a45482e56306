package recovery_test

import (
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

const (
	// standbyName is the default application_name of a standby server.
	standbyName    = "walreceiver"
	standbyRefusal = "matches the relay"
	exitRetry      = 1

	relayWalsenderSQL = `SELECT pid FROM pg_stat_replication WHERE application_name LIKE 'outbox-relay%' AND state <> 'startup'`
)

// startBeforeStandby returns a rig under write load whose relay has connected before the standby server.
// Among the walsenders that '*' matches, PostgreSQL then chooses the relay's.
func startBeforeStandby(t *testing.T) *rig {
	t.Helper()
	r := setUp(t, deployment.Config{FakeKafka: true})
	standby := r.newStandby()
	r.must(standby.Exec(r.Context(), `ALTER SYSTEM SET wal_receiver_status_interval = '1s'`))
	r.must(standby.Stop(r.Context(), pgserver.Fast))
	r.begin()
	r.must(standby.Start(r.Context()))
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_replication WHERE application_name = $1 AND state = 'streaming')`, standbyName)
	return r
}

func (r *rig) setStandbys(names string) {
	r.t.Helper()
	r.Exec(`ALTER SYSTEM SET synchronous_standby_names = '` + names + `'`)
	r.Exec(`SELECT pg_reload_conf()`)
	r.Await(`SELECT current_setting('synchronous_standby_names') = $1`, names)
}

// When '*' replaces a standby that has failed, the checkpoint's commit is already waiting, and the slot's confirmation waits for it.
func TestRelayIsNeverTheSynchronousStandby(t *testing.T) {
	t.Parallel()
	r := startBeforeStandby(t)
	r.setStandbys("failed")
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name LIKE 'outbox-relay%')`)

	r.setStandbys("*")
	r.Await(`SELECT NOT EXISTS (` + relayWalsenderSQL + `)`)
	r.AwaitWrites()
	awaitUnavailable(t, r.relay, "/readyz", standbyRefusal)
	r.Relay("-check").MustEnd(t, exitRetry, standbyRefusal, "by name")
	r.Relay("-setup").MustEnd(t, exitRetry, standbyRefusal)

	r.setStandbys(standbyName)
	r.relay.AwaitReady(t)
	r.awaitCheckpoint()
	r.RequireDelivered()
}

func TestNamedSynchronousStandbyLeavesTheStreamAlone(t *testing.T) {
	t.Parallel()
	r := startBeforeStandby(t)
	r.Await(`SELECT EXISTS (` + relayWalsenderSQL + `)`)
	walsender := deployment.Query[int32](r.Deployment, relayWalsenderSQL)

	r.setStandbys("FIRST 1 (other, " + standbyName + ")")
	for range 3 { // a checkpoint takes about as long as the relay needs to read the setting
		r.AwaitWrites()
		r.awaitCheckpoint()
	}
	r.Relay("-check").MustEnd(t, 0, "no commit waits for this relay")
	r.relay.AwaitReady(t)
	if now := deployment.Query[int32](r.Deployment, relayWalsenderSQL); now != walsender {
		t.Errorf("the relay has replaced walsender %d with %d", walsender, now)
	}
	r.must(r.Judge().ExactlyOnce())
}

// Polling cannot see a row that its writer deletes at once, so the events must wait in the slot.
func TestRecoveryEndsAtItsSlotWhileTheRelayMayNotStream(t *testing.T) {
	t.Parallel()
	r := startBeforeStandby(t)
	r.setStandbys("*")
	awaitUnavailable(t, r.relay, "/readyz", standbyRefusal)
	r.awaitIdleSlot()
	r.DropSlot()
	r.awaitLog(0, startedMessage)
	r.Await(waitsAtSlotSQL)
	awaitUnavailable(t, r.relay, "/readyz", standbyRefusal)
	r.AwaitWrites()
	r.Relay("-check").MustEnd(t, exitRetry, standbyRefusal)

	r.setStandbys(standbyName)
	r.relay.AwaitReady(t)
	r.awaitCheckpoint()
	r.RequireDelivered()
}

const waitsAtSlotSQL = `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL)
	AND (SELECT bool_and(mode = 'replication') FROM outbox_relay)`

func TestFirstStartCreatesItsSlotWhileItMayNotStream(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true, DeleteRows: true})
	r.newStandby()
	r.setStandbys("*")
	r.Relay("-check").MustEnd(t, exitRetry, standbyRefusal)
	r.Relay("-setup").MustEnd(t, exitRetry, standbyRefusal)
	r.relay = r.Relay().Listening(t)
	r.Await(waitsAtSlotSQL)
	awaitUnavailable(t, r.relay, "/readyz", standbyRefusal)
	r.StartWriting()
	r.AwaitWrites()

	r.setStandbys(standbyName)
	r.relay.AwaitSlot(t)
	r.RequireDelivered()
}

// A slot has only the events that commit after its creation has ended.
func TestPollingOutlastsTheSlotsCreationWhileTheRelayMayNotStream(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.newStandby()
	r.setStandbys("*")
	blocker, creator := r.Connect(), r.Connect()
	_, err := blocker.Exec(r.Context(), `BEGIN; SELECT pg_current_xact_id()`)
	r.must(err)
	var creation errgroup.Group
	creation.Go(func() error {
		_, err := creator.Exec(r.Context(), `SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`)
		return err
	})
	r.Await(`SELECT EXISTS (SELECT FROM pg_replication_slots)`)

	r.restart()
	r.awaitLog(0, standbyRefusal)
	if !deployment.Query[bool](r.Deployment, `SELECT bool_and(mode = 'polling') FROM outbox_relay`) {
		t.Error("polling has ended before the slot has a position")
	}
	r.StartWriting()
	r.AwaitDelivery()

	_, err = blocker.Exec(r.Context(), `ROLLBACK`)
	r.must(err)
	r.must(creation.Wait())
	r.Await(waitsAtSlotSQL)
	r.setStandbys(standbyName)
	r.relay.AwaitSlot(t)
	r.RequireDelivered()
}

// A later snapshot would lack the rows that are deleted meanwhile, and overtake the events in the slot.
func TestSnapshotIsSentWhileTheRelayMayNotStream(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true, Options: []string{"snapshot.mode=initial"}}), t: t}
	r.Exec(r.InsertSQL())
	r.newStandby()
	r.setStandbys("*")
	r.relay = r.Relay().Listening(t)
	r.AwaitDelivery()
	awaitUnavailable(t, r.relay, "/readyz", standbyRefusal)

	r.setStandbys(standbyName)
	r.relay.AwaitReady(t)
	r.RequireDelivered()
}

// The relay records the snapshot between its export and its import. If that commit waits for long, the
// server ends the idle replication connection, and the exported snapshot with it.
func TestSnapshotIsSentAfterItsExportHasEnded(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true, Options: []string{"snapshot.mode=initial"}}), t: t}
	r.Exec(r.InsertSQL())
	r.setStandbys("failed")
	r.relay = r.Relay().Listening(t)
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep') AND EXISTS (SELECT FROM pg_replication_slots)`)
	r.Exec(`SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_replication`)

	r.setStandbys("")
	r.relay.AwaitReady(t)
	r.RequireDelivered()
}
