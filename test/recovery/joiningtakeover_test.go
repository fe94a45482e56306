package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// A first start trusts that the earlier reader of its slot has sent the existing rows. That reader has never seen these tables.

// beforeTakeover sets up public.outbox on a slot that another program has read. It then creates late.outbox, without a position.
func beforeTakeover(t *testing.T) *rig {
	t.Helper()
	config := deployment.Config{Table: plainTable, Schemas: []string{"public", "late"}, Options: []string{"slot.recover=true"}, FakeKafka: true}
	r := &rig{Deployment: deployment.BeforeSetup(t, config), t: t}
	r.Exec(`ALTER TABLE late.outbox RENAME TO template; CREATE PUBLICATION outbox_relay FOR TABLE public.outbox WITH (publish = 'insert')`)
	r.CreateSlot()
	r.Exec(r.InsertSQL())
	r.Exec(`SELECT FROM pg_logical_slot_get_binary_changes(` + slotArguments + `)`)
	r.Exec(`DELETE FROM audit.ledger`) // the judge then rejects that row's record
	r.SetUp(onlyFirstTable...)

	r.Exec(`CREATE TABLE late.outbox (LIKE late.template INCLUDING ALL)`)
	r.Exec(`DROP TABLE late.template; CREATE TRIGGER ledger AFTER INSERT ON late.outbox FOR EACH ROW EXECUTE FUNCTION audit.append()`)
	r.Exec(r.lateEventSQL(1))
	return r
}

func (r *rig) requireSetupAsks(phrases ...string) {
	r.t.Helper()
	r.Relay("-setup", "-setup.url", r.AdminURL()).MustEnd(r.t, 2, phrases...)
}

func TestTakeoverAsksAboutATableThatHasJoinedSinceItsSetup(t *testing.T) {
	t.Parallel()
	for _, answer := range []string{"-snapshot.mode=initial", skipRows} {
		t.Run(answer, func(t *testing.T) {
			t.Parallel()
			r := beforeTakeover(t)
			r.requireSetupAsks(joiningChoice...)
			r.Relay().MustEnd(t, 2, joiningChoice...)

			if answer == skipRows {
				r.Exec(`DELETE FROM audit.ledger`)
			}
			r.relay = r.Relay(answer).Streaming(t)
			r.Exec(r.lateEventSQL(2))
			r.RequireDelivered()

			r.relay.Stop(t) // a restart needs no choice
			r.relay = r.Relay().Streaming(t)
			r.Exec(r.lateEventSQL(3))
			r.RequireDelivered()
		})
	}
}

func TestSetupAsksAboutALargeTableThatJoinsBeforeATakeover(t *testing.T) {
	t.Parallel()
	r := beforeTakeover(t)
	r.enlargeLateTable()
	r.requireSetupAsks("were already sent", "-print-ddl=adopt", "no_data")

	r.numberRows("-snapshot.mode=initial")
	r.SetUp("-snapshot.mode=initial")
	r.relay = r.Relay("-snapshot.mode=initial").Streaming(t)
	r.Exec(r.lateEventSQL(2))
	r.RequireDelivered()
}
