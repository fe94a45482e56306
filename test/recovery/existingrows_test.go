package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

const (
	plainTable    = `CREATE TABLE outbox (` + deployment.Columns + `, PRIMARY KEY (id))`
	numberedTable = `CREATE TABLE outbox (` + deployment.Columns + `, position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY)`
	noSlotSQL     = `SELECT NOT EXISTS (SELECT FROM pg_replication_slots)`

	creatingSlotSQL = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid')`
	keptSlot        = "kept the new replication slot"
)

// noProgressTable are the options of a first start that can record nothing.
var noProgressTable = []string{"-progress.table=none", "-slot.create"}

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
	for _, mode := range []string{"initial", "no_data"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
			r.startBesideAWriter()()
			r.relay.MustEnd(t, 2, append(choice, keptSlot)...)
			if mode == "no_data" {
				r.Exec(`DELETE FROM audit.ledger`) // the judge then rejects that row's record
			}
			r.writeAndDelete()
			r.Relay("-check").MustEnd(t, 2, choice...)
			r.Relay().MustEnd(t, 2, choice...)

			r.relay = r.Relay("-snapshot.mode", mode).Streaming(t)
			r.RequireDelivered()

			r.relay.Stop(t) // a restart needs no choice
			r.relay = r.Relay().Streaming(t)
			r.RequireDelivered()
		})
	}
}

// startBesideAWriter starts a relay, whose slot's creation then waits for the commit of a row.
func (r *rig) startBesideAWriter(options ...string) (commit func()) {
	r.t.Helper()
	commit = r.openWriter()
	r.relay = r.Relay(options...)
	r.Await(creatingSlotSQL)
	return commit
}

// writeAndDelete commits an event that only a slot can hold.
func (r *rig) writeAndDelete() {
	r.t.Helper()
	r.Exec(r.InsertSQL() + `; DELETE FROM outbox WHERE xmin = pg_current_xact_id()::xid`)
}

// The relay's SQL connection is idle while it waits for the slot, so a proxy or a timeout may close it.
func TestFirstStartAsksAgainAfterLosingAnIdleConnection(t *testing.T) {
	t.Parallel()
	for name, options := range map[string][]string{"progress table": nil, "no progress table": noProgressTable} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
			commit := r.startBesideAWriter(options...)
			r.Exec(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'outbox_relay' AND backend_type = 'client backend'`)
			commit()
			r.relay.MustEnd(t, 2, choice...)
			r.Relay(options...).MustEnd(t, 2, choice...)
		})
	}
}

// Such a role sees only that the table has had a row, and not whether the slot holds it.
func TestFirstStartKeepsItsSlotForATableThatItCannotRead(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	r.Exec(`REVOKE SELECT ON outbox FROM outbox_relay`)
	blocker := r.Connect()
	if _, err := blocker.Exec(r.Context(), `BEGIN; SELECT pg_current_xact_id()`); err != nil {
		t.Fatal(err)
	}
	relay := r.Relay()
	r.Await(creatingSlotSQL)
	r.Exec(`BEGIN; ` + r.InsertSQL() + `; ROLLBACK`)
	if _, err := blocker.Exec(r.Context(), `COMMIT`); err != nil {
		t.Fatal(err)
	}
	relay.MustEnd(t, 2, choice...)
	r.writeAndDelete()

	r.relay = r.Relay("-snapshot.mode=no_data").Streaming(t)
	r.RequireDelivered()
}

func TestKeptSlotNeedsNoChoiceOnceTheOutboxIsEmpty(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	r.startBesideAWriter()()
	r.relay.MustEnd(t, 2, choice...)
	r.Exec(`DELETE FROM outbox; DELETE FROM audit.ledger`)
	r.writeAndDelete()

	r.relay = r.Relay().Streaming(t)
	r.RequireDelivered()
}

func TestFirstStartAsksAboutATableThatItCannotRead(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true})}
	r.Exec(`REVOKE SELECT ON outbox FROM outbox_relay`)
	r.Relay("-check").MustEnd(t, 0)
	r.Exec(r.InsertSQL())
	r.Relay().MustEnd(t, 2, choice...)
}

func TestFirstStartWithoutAProgressTableStopsIfItCannotDropASlotThatLacksRows(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	r.Exec(`REVOKE EXECUTE ON FUNCTION pg_drop_replication_slot FROM PUBLIC`)
	r.startBesideAWriter(noProgressTable...)()
	r.relay.MustEnd(t, 3, "drop it before the next start")

	r.Exec(`GRANT EXECUTE ON FUNCTION pg_drop_replication_slot TO PUBLIC`)
	r.DropSlot()
	r.relay = r.Relay(append(noProgressTable, "-snapshot.mode=initial")...).Streaming(t)
	r.RequireDelivered()
}

func TestFirstStartOutlastsAConnectionLimitWhileItsSlotIsCreated(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.Recommended(t, deployment.Config{Table: plainTable, FakeKafka: true}), t: t}
	commit := r.startBesideAWriter()
	r.Exec(`ALTER ROLE outbox_relay CONNECTION LIMIT 1`)
	commit()
	r.relay.MustEnd(t, 2, append(choice, keptSlot)...)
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
	r.Await(creatingSlotSQL)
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
