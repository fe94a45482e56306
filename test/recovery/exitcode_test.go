package recovery_test

import (
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func loseSession(t *testing.T, relay *proctest.Relay, path *faultproxy.Proxy, mode string) {
	t.Helper()
	mark := relay.Mark()
	path.Refuse(true)
	path.Cut(faultproxy.RST)
	relay.Await(t, mark, mode+" session lost, connecting again")
}

// deliverUnrecorded lets Kafka acknowledge events only once nothing reaches PostgreSQL any more.
func deliverUnrecorded(t *testing.T, d *deployment.Deployment, relay *proctest.Relay, path *faultproxy.Proxy) {
	t.Helper()
	d.SetKafkaDown(true)
	d.Exec(d.InsertSQL())
	relay.AwaitUnacked(t, len(d.Committed()))
	path.Set(faultproxy.ToServer, faultproxy.Faults{Stall: true})
	d.SetKafkaDown(false)
	d.AwaitDelivery()
}

func TestStopAfterALostConfirmationAnnouncesDuplicates(t *testing.T) {
	inBothModes(t, func(t *testing.T, d *deployment.Deployment, mode string) {
		relay, path := relayBehindProxy(t, d, "-lease.duration", "1m")
		awaitMode(t, relay, mode)
		deliverUnrecorded(t, d, relay, path)
		loseSession(t, relay, path, mode)
		relay.Send(t, syscall.SIGTERM)
		relay.MustEnd(t, 4, "sent again")
	})
}

func TestStopWithoutPostgreSQLIsGracefulIfEverythingIsRecorded(t *testing.T) {
	inBothModes(t, func(t *testing.T, d *deployment.Deployment, mode string) {
		relay, path := relayBehindProxy(t, d)
		awaitMode(t, relay, mode)
		d.Exec(d.InsertSQL())
		d.AwaitDelivery()
		d.Await(`SELECT done = (SELECT max(position) FROM outbox) FROM outbox_relay`)
		for range 4 { // further writes show that the relay has seen the result of that one
			d.Exec(`SELECT pg_logical_emit_message(true, 'unrelated', '')`)
			d.Await(`SELECT xmin::text <> $1 FROM outbox_relay`, deployment.Query[string](d, `SELECT xmin::text FROM outbox_relay`))
		}
		loseSession(t, relay, path, mode)
		relay.Stop(t)
	})
}

// The slot is confirmed past rows that the checkpoint could not store, so the next start recovers them.
func TestStopWithAnOutdatedCheckpointAnnouncesDuplicates(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay().Listening(t)
	awaitMode(t, relay, "replication")
	d.Await(`SELECT checkpoint_at IS NOT NULL FROM outbox_relay`)
	d.Exec(`ALTER TABLE outbox_relay ADD CONSTRAINT stuck CHECK (done = 0)`)
	d.Exec(d.InsertSQL())
	d.AwaitDelivery()
	relay.Send(t, syscall.SIGTERM)
	relay.MustEnd(t, 4, "sent again")
}

// PostgreSQL has not noticed the lost connection, so the relay waits for the slot like a standby, but nobody else leads.
func TestStopBehindTheOwnWalsenderAnnouncesDuplicates(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay, path := relayBehindProxy(t, d)
	awaitMode(t, relay, "replication")
	d.SetKafkaDown(true)
	d.Exec(d.InsertSQL())
	relay.AwaitUnacked(t, len(d.Committed()))
	walsender := deployment.Query[int](d, `SELECT active_pid FROM pg_replication_slots`)
	signal := func(s syscall.Signal) {
		if err := syscall.Kill(walsender, s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	d.SetKafkaDown(false)
	d.AwaitDelivery()

	mark := relay.Mark()
	path.Cut(faultproxy.RST)
	relay.Await(t, mark, "waiting for the replication slot")
	relay.Send(t, syscall.SIGTERM)
	relay.MustEnd(t, 4, "sent again")
}

func TestStopDuringAPollersSnapshotAnnouncesDuplicates(t *testing.T) {
	t.Parallel()
	d := deployment.New(t, deployment.Config{FakeKafka: true, Options: []string{"mode=polling", "snapshot.mode=initial"}})
	d.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), $1, n, 'older', '{}' FROM generate_series(1, 20000) n`, d.AggregateType("public"))
	d.ApplyDDL()
	d.SetKafkaDown(true)
	relay := d.Relay("-max.queue.size", "1024").Listening(t)
	relay.AwaitUnacked(t, 1024)
	relay.Send(t, syscall.SIGTERM)
	relay.Await(t, 0, "stopping")
	d.SetKafkaDown(false)
	relay.MustEnd(t, 4, "the progress was not stored")

	relay = d.Relay()
	relay.Await(t, 0, "snapshot complete: all of its events are acknowledged")
	relay.Stop(t)
}

func TestStartThatCannotReadTheTableDoesNotCompleteItsSnapshot(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"snapshot.mode=initial"}})
	d.Exec(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
		SELECT $1, n, 'waiting', '{}' FROM generate_series(1, 20000) n`, d.AggregateType("public"))
	const inSnapshotSQL = `SELECT coalesce(bool_or(done > 0 AND state -> 'in_snapshot' = 'true'), false) FROM outbox_relay`
	slow := d.Relay("-max.queue.size=100", "-linger.ms=100")
	d.Await(inSnapshotSQL)
	slow.Stop(t)

	d.Relay("-table.fields.additional.placement=missing:header").MustEnd(t, 2, "missing")
	if !deployment.Query[bool](d, inSnapshotSQL) {
		t.Error("the snapshot counts as complete")
	}
}
