package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const (
	plainTable    = `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id))`
	numberedTable = `CREATE TABLE outbox (` + deployment.Columns + `, position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY)`
	noSlotSQL     = `SELECT NOT EXISTS (SELECT FROM pg_replication_slots)`
)

// choice is what the refusal of existing rows must name.
var choice = []string{"existing rows of public.outbox", "-snapshot.mode initial", "-snapshot.mode no_data"}

func TestFirstStartAsksAboutExistingRows(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]deployment.Config{
		"no position":  {Table: plainTable},
		"position":     {Table: numberedTable},
		"polling mode": {Table: plainTable, Options: []string{"mode=polling"}},
	} {
		for _, mode := range []string{"initial", "no_data"} {
			t.Run(name+", "+mode, func(t *testing.T) {
				t.Parallel()
				config := config
				config.FakeKafka = true
				r := &rig{Deployment: deployment.BeforeSetup(t, config), t: t}
				r.Exec(r.InsertSQL())
				r.Relay("-setup", "-setup.url", r.AdminURL()).MustEnd(t, 2, choice...)
				r.Relay("-check").MustEnd(t, 2, choice...)
				r.Relay().MustEnd(t, 2, choice...)
				r.Await(noSlotSQL)

				if mode == "no_data" {
					r.Exec(`DELETE FROM audit.ledger`) // the judge then rejects that row's record
				}
				r.SetUp("-snapshot.mode", mode)
				r.relay = r.Relay("-snapshot.mode", mode).Streaming(t)
				if config.Options == nil {
					r.relay.AwaitSlot(t)
				}
				r.RequireDelivered()

				r.relay.Stop(t) // a restart needs no choice
				r.restart()
				r.RequireDelivered()
			})
		}
	}
}

func TestRowsSinceTheSetupNeedNoChoice(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{FakeKafka: true})
	r.Exec(r.InsertSQL())
	r.Relay("-check").MustEnd(t, 0)
	r.restart()
	r.relay.AwaitSlot(t)
	r.RequireDelivered()
}

// PostgreSQL creates the slot only after the open transactions have ended, so it lacks their rows.
func TestFirstStartAsksAboutRowsThatCommitWhileTheSlotIsCreated(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	commit := r.openWriter()
	relay := r.Relay()
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid')`)
	commit()
	relay.MustEnd(t, 2, choice...)
	r.Await(noSlotSQL)

	r.relay = r.Relay("-snapshot.mode=initial").Listening(t)
	r.relay.AwaitSlot(t)
	r.RequireDelivered()
}

// The relay's SQL connection is idle while it waits for the slot, so a proxy or a timeout may close it.
func TestFirstStartDropsItsSlotAlsoAfterLosingAnIdleConnection(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	commit := r.openWriter()
	relay := r.Relay()
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid')`)
	r.Exec(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'outbox_relay' AND backend_type = 'client backend'`)
	commit()
	relay.MustEnd(t, 2, choice...)
	r.Relay().MustEnd(t, 2, choice...)
}

func TestFirstStartAsksAboutATableThatItCannotRead(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true})}
	r.Exec(`REVOKE SELECT ON outbox FROM outbox_relay`)
	r.Relay("-check").MustEnd(t, 0)
	r.Exec(r.InsertSQL())
	r.Relay().MustEnd(t, 2, choice...)
}

func TestFirstStartStopsIfItCannotDropASlotThatLacksRows(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	r.Exec(`REVOKE EXECUTE ON FUNCTION pg_drop_replication_slot FROM PUBLIC`)
	commit := r.openWriter()
	relay := r.Relay()
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid')`)
	commit()
	relay.MustEnd(t, 3, "drop it before the next start")

	r.Exec(`GRANT EXECUTE ON FUNCTION pg_drop_replication_slot TO PUBLIC`)
	r.DropSlot()
	r.relay = r.Relay("-snapshot.mode=initial").Listening(t)
	r.relay.AwaitSlot(t)
	r.RequireDelivered()
}

func TestFirstStartOutlastsAConnectionLimitWhileItsSlotIsCreated(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	commit := r.openWriter()
	r.relay = r.Relay()
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid')`)
	r.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 1`)
	commit()
	r.Await(noSlotSQL)
	r.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT -1`)
	r.relay.MustEnd(t, 2, choice...)
}

// The slot already holds the events of writers that delete their rows, so it must not be dropped without need.
func TestFirstStartKeepsItsSlotAtAConnectionLimitIfTheOutboxIsEmpty(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true})}
	blocker := r.Connect()
	if _, err := blocker.Exec(r.Context(), `BEGIN; SELECT pg_current_xact_id()`); err != nil {
		t.Fatal(err)
	}
	r.relay = r.Relay().Listening(t)
	r.Await(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid')`)
	r.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 1`)
	if _, err := blocker.Exec(r.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	r.relay.Await(t, 0, "replication slot created; rows committed before it are not relayed")
	r.Exec(r.InsertSQL() + `; DELETE FROM outbox`)

	r.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT -1`)
	r.relay.AwaitReady(t)
	r.RequireDelivered()
}
