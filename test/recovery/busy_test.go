package recovery_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// A relay that gave up a connection during the stall would not get it back.
func TestStallOfAFullServerCostsNoConnection(t *testing.T) {
	inBothModes(t, func(t *testing.T, d *deployment.Deployment, mode string) {
		relay, path := relayBehindProxy(t, d)
		awaitMode(t, relay, mode)
		d.StartWriting()
		d.AwaitDelivery()
		awaitStatus := func(what, text string) {
			t.Helper()
			wait.Until(t, deployment.Timeout, what, func(context.Context) error {
				if status := relay.Get(t, "/status"); !strings.Contains(status, text) {
					return errors.New(status)
				}
				return nil
			})
		}

		d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 0`)
		path.SetSQL(faultproxy.Faults{Stall: true})
		if mode == "replication" {
			awaitStatus("monitoring times out", "monitor slot")
			d.AwaitDelivery()
			relay.AwaitReady(t)
		} else {
			awaitUnavailable(t, relay, "/readyz", "PostgreSQL has sent nothing for")
		}
		path.Heal()
		if mode == "replication" {
			awaitStatus("monitoring resumes", `"retained_bytes"`)
		}
		d.AwaitWrites()
		d.AwaitDelivery()
		if err := d.Judge().ExactlyOnce(); err != nil {
			t.Error(err)
		}
	})
}

// The wait for a locked progress row stands for any query that outlasts the timeout of 30 seconds.
func TestPollingGivesUpASlowConnectionOnlyForAnother(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"mode=polling"}})
	relay := d.Relay().Listening(t)
	d.StartWriting()
	d.StopWriting()
	d.AwaitDelivery()

	d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 0`)
	locker := d.Connect()
	if _, err := locker.Exec(d.Context(), `BEGIN; SELECT FROM outbox_relay FOR UPDATE`); err != nil {
		t.Fatal(err)
	}
	const waiting = ` FROM pg_stat_activity WHERE usename = 'outbox_relay' AND wait_event_type = 'Lock'`
	d.Await(`SELECT count(*) = 1` + waiting)
	d.Await(`SELECT coalesce(bool_and(now() - query_start > '33 s'), true)` + waiting)
	if deployment.Query[int](d, `SELECT count(*)`+waiting) == 0 {
		t.Fatal("the relay has closed its connection, although the server accepts no other")
	}

	// The query could also be one that a proxy has lost, so the relay starts over as soon as it can.
	d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT -1`)
	d.Await(`SELECT count(*) = 0` + waiting + ` AND now() - query_start > '30 s'`)
	if _, err := locker.Exec(d.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	d.StartWriting()
	d.AwaitDelivery()
	relay.AwaitReady(t)
}

// The monitoring tries to replace its connection during a slow query, and must go on with the old one if that fails.
func TestPollingSurvivesSlowMonitoringOnAFullServer(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{"mode=polling"}})
	relay := d.Relay().Listening(t)
	d.StartWriting()
	d.AwaitDelivery()
	relay.AwaitReady(t)

	d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 0`)
	locker := d.Connect()
	if _, err := locker.Exec(d.Context(), `BEGIN; LOCK outbox_relay`); err != nil {
		t.Fatal(err)
	}
	d.Await(`SELECT count(*) = 2 FROM pg_stat_activity WHERE usename = 'outbox_relay' AND wait_event_type = 'Lock' AND now() - query_start > '7 s'`)
	if _, err := locker.Exec(d.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	d.RequireDelivered()
	relay.Stop(t)
}

// A rollback has used the first position, so the relay must know that the table has no older row.
func TestFirstEventOfANewTableNeedsNoFreeConnection(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	relay := d.Relay("-table.include.list", `.*\.outbox`).Listening(t)
	awaitMode(t, relay, "replication")
	d.Exec(`CREATE SCHEMA added`)
	d.SetUp("-table.include.list public.outbox,added.outbox")
	d.Await(`SELECT checkpoint_at IS NOT NULL AND owner IS NOT NULL AND NOT fresh FROM outbox_relay WHERE outbox = 'added.outbox'::regclass`)

	d.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 0`)
	insert := `INSERT INTO added.outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '` + d.AggregateType("public") + `', 'key', 'type', '{}')`
	d.Exec(`BEGIN; ` + insert + `; ROLLBACK`)
	d.Exec(insert)
	d.Await(`SELECT done = 2 FROM outbox_relay WHERE outbox = 'added.outbox'::regclass`)
}
