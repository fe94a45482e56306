package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// Until a relay has run, the setup leaves the question about existing rows to its first start. That start does not check these tables.

// withRowInLateTable sets up only public.outbox. The configuration also lists late.outbox, which has a row.
func withRowInLateTable(t *testing.T, mode string) *rig {
	t.Helper()
	config := deployment.Config{Table: plainTable, Schemas: []string{"public", "late"}, Options: []string{mode}, FakeKafka: true}
	r := &rig{Deployment: deployment.BeforeSetup(t, config), t: t}
	r.Exec(r.lateEventSQL(1))
	r.SetUp(onlyFirstTable...)
	return r
}

// setUpLateTable runs the script that adds the position but does not number the existing rows, and then publishes the table.
func (r *rig) setUpLateTable(args ...string) {
	r.t.Helper()
	r.ApplyDDL(args...)
	r.Exec(`ALTER PUBLICATION outbox_relay SET TABLE public.outbox, late.outbox`)
}

// pollFirstTable writes an event to public.outbox, and waits until the running relay has stored it as delivered.
func (r *rig) pollFirstTable() {
	r.t.Helper()
	r.Exec(r.InsertSQL())
	r.Await(`SELECT done = (SELECT max(position) FROM public.outbox) FROM outbox_relay WHERE outbox = 'public.outbox'::regclass`)
}

// whilePolling runs a test for the polling of a first start, and for polling mode.
func whilePolling(t *testing.T, test func(*rig)) {
	t.Helper()
	for _, mode := range []string{"slot.recover=true", "mode=polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := withRowInLateTable(t, mode)
			r.Exec(`DROP PUBLICATION IF EXISTS outbox_relay; CREATE PUBLICATION outbox_relay FOR TABLE public.outbox WITH (publish = 'insert')`)
			test(r)
		})
	}
}

// requireLateTableWithheld expects the question while public.outbox is delivered, and then answers it.
func (r *rig) requireLateTableWithheld(answer string) {
	r.t.Helper()
	r.relay.Listening(r.t).AwaitRed(r.t, deployment.Timeout, joiningChoice...)
	r.Exec(r.lateEventSQL(2))
	r.pollFirstTable()
	r.Await(`SELECT fresh AND mode = 'polling' FROM outbox_relay WHERE outbox = 'late.outbox'::regclass`)
	r.Relay("-check").MustEnd(r.t, 2, append([]string{"restart the relay"}, joiningChoice...)...)

	r.relay.Stop(r.t)
	r.relay = r.Relay(answer).Streaming(r.t)
	r.RequireDelivered()
	r.relay.AwaitReady(r.t)
}

// forgetLateRow makes the judge reject the record of the row that late.outbox had before its setup.
func (r *rig) forgetLateRow() { r.Exec(`DELETE FROM audit.ledger`) }

// runWithoutLateTable makes a first start that does not list that table.
func (r *rig) runWithoutLateTable() {
	r.t.Helper()
	r.relay = r.Relay(onlyFirstTable...)
	r.pollFirstTable()
	r.relay.Stop(r.t)
}

func TestPollerAsksAboutATableThatJoinsBeforeItsFirstLease(t *testing.T) {
	t.Parallel()
	whilePolling(t, func(r *rig) {
		release := r.openTransaction(`SELECT FROM outbox_relay FOR SHARE`)
		r.relay = r.Relay()
		r.awaitLog(0, "polling waits for a transaction that locks the progress row")
		r.setUpLateTable()
		release()
		r.requireLateTableWithheld("-snapshot.mode=initial")
	})
}

func TestPollerAsksAboutATableThatItsFirstStartDidNotList(t *testing.T) {
	t.Parallel()
	for _, answer := range []string{"-snapshot.mode=initial", skipRows} {
		t.Run(answer, func(t *testing.T) {
			t.Parallel()
			whilePolling(t, func(r *rig) {
				if answer == skipRows {
					r.forgetLateRow()
				}
				r.setUpLateTable()
				r.runWithoutLateTable()
				r.relay = r.Relay()
				r.requireLateTableWithheld(answer)
			})
		})
	}
}

func TestPollerSkipsTheRowsOfATableThatWasSetUpWithNoData(t *testing.T) {
	t.Parallel()
	whilePolling(t, func(r *rig) {
		r.forgetLateRow()
		r.setUpLateTable(skipRows)
		r.runWithoutLateTable()
		r.Relay("-check").MustEnd(r.t, 0)

		r.Exec(r.lateEventSQL(2))
		r.relay = r.Relay().Streaming(r.t)
		r.RequireDelivered()
		r.relay.AwaitReady(r.t)
	})
}

// The progress row of the second table stays fresh for as long as the event of the first is not acknowledged.
func TestPollerRemembersNoDataWhileKafkaRejectsRecords(t *testing.T) {
	t.Parallel()
	r := withRowInLateTable(t, "mode=polling")
	r.Exec(r.InsertSQL())
	r.Exec(`DELETE FROM outbox_relay; DELETE FROM audit.ledger`) // both tables now get a row that predates their setup
	r.ApplyDDL()
	r.Exec(r.InsertSQL())
	r.Exec(r.lateEventSQL(2))
	accept := r.RejectRecords()
	r.relay = r.Relay(skipRows, "-lease.duration=2s")
	r.Await(`SELECT bool_or(fresh) AND NOT bool_and(fresh) FROM outbox_relay`)
	r.relay.Kill(t)

	accept()
	r.relay = r.Relay().Streaming(t)
	r.relay.AwaitReady(t)
	r.RequireDelivered()
}
