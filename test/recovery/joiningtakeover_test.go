package recovery_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// A first start trusts that the earlier reader of its slot has sent the existing rows. That reader has never seen these tables.

// beforeTakeover sets up public.outbox on a slot that another program has read. It then creates late.outbox, without a position.
func beforeTakeover(t *testing.T, options ...string) *rig {
	t.Helper()
	config := deployment.Config{Table: plainTable, Schemas: []string{"public", "late"}, Options: options, FakeKafka: true}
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
			r := beforeTakeover(t, "slot.recover=true")
			r.requireSetupAsks(joiningChoice...)
			r.Relay().MustEnd(t, 2, joiningChoice...)

			if answer == skipRows {
				r.forgetLateRow()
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
	r := beforeTakeover(t, "slot.recover=true")
	r.enlargeLateTable()
	r.requireSetupAsks("were already sent", "-print-ddl=adopt", "no_data")

	r.numberRows("-snapshot.mode=initial")
	r.SetUp("-snapshot.mode=initial")
	r.relay = r.Relay("-snapshot.mode=initial").Streaming(t)
	r.Exec(r.lateEventSQL(2))
	r.RequireDelivered()
}

// Only the relay's slot has a progress row here, so nothing else shows which tables the setup has published.
func TestTakeoverAsksAboutATableThatTheSetupHasPublished(t *testing.T) {
	t.Parallel()
	for _, recovery := range []string{"-slot.recover=false", "-slot.recover=true"} {
		t.Run(recovery, func(t *testing.T) {
			t.Parallel()
			r := beforeTakeover(t)
			r.Relay(recovery, "-setup", "-setup.url", r.AdminURL()).MustEnd(t, 2, joiningChoice...)
			r.SetUp(recovery, "-snapshot.mode=initial")
			r.Relay(recovery, "-check").MustEnd(t, 2, joiningChoice...)

			r.relay = r.Relay(recovery, "-snapshot.mode=initial").Streaming(t)
			r.Exec(r.lateEventSQL(2))
			r.RequireDelivered()
		})
	}
}

// beforeTakeoverWithEmptyTable is beforeTakeover without slot recovery, and without the row of late.outbox.
func beforeTakeoverWithEmptyTable(t *testing.T) *rig {
	t.Helper()
	r := beforeTakeover(t, "slot.recover=false")
	r.Exec(`TRUNCATE late.outbox`)
	r.forgetLateRow()
	return r
}

// The setup cannot see that writer's row, and the slot does not get it.
func TestTakeoverAsksAboutARowThatWasUncommittedDuringTheSetup(t *testing.T) {
	t.Parallel()
	r := beforeTakeoverWithEmptyTable(t)
	commit := r.openTransaction(r.lateWriterSQL())
	r.SetUp()
	commit()
	r.Relay("-check").MustEnd(t, 2, joiningChoice...)

	r.relay = r.Relay("-snapshot.mode=initial").Streaming(t)
	r.Exec(r.lateEventSQL(2))
	r.RequireDelivered()
}

func TestTakeoverDoesNotAskAboutATableWhoseRowsWaitInTheSlot(t *testing.T) {
	t.Parallel()
	r := beforeTakeoverWithEmptyTable(t)
	r.SetUp()
	r.Exec(r.lateEventSQL(1))
	r.relay = r.Relay().Streaming(t)
	r.RequireDelivered()
	r.relay.AwaitReady(t)
}

// No stream can begin without that snapshot, so it must neither start over nor promise that the other tables flow.
func TestSnapshotBeforeTheFirstCheckpointIsNotPostponed(t *testing.T) {
	t.Parallel()
	r := beforeTakeover(t, "slot.recover=true")
	r.SetUp("-snapshot.mode=initial")
	commit := r.openTransaction(`SET application_name = late_writer; ` + r.lateEventSQL(2))
	commitToOtherTable := r.openWriter()
	r.relay = r.Relay("-snapshot.mode=initial")
	line, err := r.relay.WaitLog(r.Context(), 0, func(line string) bool {
		return strings.Contains(line, "late_writer") || strings.Contains(line, "postponed")
	})
	r.must(err)
	if strings.Contains(line.Text, "postponed") {
		t.Fatal(line.Text)
	}

	commit()
	r.awaitLog(0, "snapshot complete")
	commitToOtherTable()
	r.RequireDelivered()
}

// The slot's earlier reader may go on to send the table's new events, which a question would then hold back.
func TestTakeoverDoesNotAskAboutATableThatWasPublishedWithNoData(t *testing.T) {
	t.Parallel()
	r := beforeTakeover(t, "slot.recover=false")
	r.forgetLateRow()
	r.SetUp(skipRows)
	r.relay = r.Relay().Streaming(t)
	r.Exec(r.lateEventSQL(2))
	r.RequireDelivered()
}

// A relay that lists its tables examines a new one by itself, so the setup needs no right to mark it.
func TestSetupLeavesTheProgressOfARelayThatListsItsTables(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "TABLE public.outbox")
	r.relay.Stop(t)
	r.Exec(r.lateEventSQL(1))
	r.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'permission denied'; END $$;
		CREATE TRIGGER refuse BEFORE UPDATE ON outbox_relay EXECUTE FUNCTION refuse()`)
	r.SetUp("-snapshot.mode=initial")

	r.Exec(`DROP TRIGGER refuse ON outbox_relay`)
	r.relay = r.Relay("-snapshot.mode=initial").Streaming(t)
	r.RequireDelivered()
}
