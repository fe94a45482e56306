package recovery_test

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

const waitsForChoice = "the events of a table wait for a choice about its existing rows"

var (
	onlyFirstTable = []string{"-table.include.list=public.outbox"}
	joiningChoice  = []string{"existing rows of late.outbox", "-snapshot.mode initial", "-snapshot.mode no_data"}
)

// beforeJoining returns a stopped relay that has streamed public.outbox. Its configuration file also lists late.outbox.
func beforeJoining(t *testing.T, table, publication string) *rig {
	t.Helper()
	config := deployment.Config{Table: table, Schemas: []string{"public", "late"}, FakeKafka: true}
	r := &rig{Deployment: deployment.BeforeSetup(t, config), t: t}
	r.SetUp(onlyFirstTable...)
	r.Exec(`DROP PUBLICATION outbox_relay; CREATE PUBLICATION outbox_relay FOR ` + publication + ` WITH (publish = 'insert');
		GRANT USAGE ON SCHEMA late TO outbox_relay; GRANT SELECT ON late.outbox TO outbox_relay`)
	r.relay = r.Relay(onlyFirstTable...).Listening(t)
	r.relay.AwaitSlot(t)
	return r
}

// lateEventSQL writes a version of one key to late.outbox.
func (r *rig) lateEventSQL(version int) string {
	return fmt.Sprintf(`INSERT INTO late.outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '%s', 'late', 'Changed', '{"version": %d}')`, r.AggregateType("late"), version)
}

// openLateWriter inserts an event of another key into late.outbox, and leaves its transaction open.
func (r *rig) openLateWriter() (commit func()) {
	r.t.Helper()
	return r.openTransaction(strings.Replace(r.lateEventSQL(1), `'late'`, `'other'`, 1))
}

// awaitFirstTable waits until a new event of public.outbox has arrived.
func (r *rig) awaitFirstTable() {
	r.t.Helper()
	id := deployment.Query[string](r.Deployment, r.InsertSQL()+` RETURNING id::text`)
	r.must(r.Consumer.WaitFor(r.Context(), []judge.Committed{{ID: id}}))
}

func (r *rig) requireNoLateEvent() {
	r.t.Helper()
	r.must(r.Consumer.ReadAll(r.Context()))
	if slices.ContainsFunc(r.Consumer.Records(), func(record judge.Record) bool { return record.Topic == r.Topic("late") }) {
		r.t.Fatal("an event has overtaken the existing rows of its table")
	}
}

func TestJoiningTableWithRowsWaitsForAChoiceWhileTheOthersFlow(t *testing.T) {
	t.Parallel()
	for _, publication := range []string{"ALL TABLES", "TABLE public.outbox"} {
		for _, mode := range []string{"initial", "no_data"} {
			t.Run(publication+", "+mode, func(t *testing.T) {
				t.Parallel()
				r := beforeJoining(t, plainTable, publication)
				r.Exec(r.lateEventSQL(1))
				deployment.DB(r.Server).AwaitConfirmed(t, "outbox_relay", nil)
				r.relay.Stop(t)
				if publication != "ALL TABLES" {
					r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)
				}
				r.Relay("-setup", "-setup.url", r.AdminURL()).MustEnd(t, 2, joiningChoice...)
				r.Relay("-check").MustEnd(t, 2, joiningChoice...)

				r.relay = r.Relay().Streaming(t)
				r.relay.Await(t, 0, waitsForChoice)
				r.relay.AwaitRed(t, deployment.Timeout, joiningChoice...)
				r.Exec(r.lateEventSQL(2))
				r.Exec(r.lateEventSQL(3) + `; DELETE FROM late.outbox WHERE payload ->> 'version' = '3'`)
				r.awaitFirstTable()
				r.requireNoLateEvent()
				r.relay.Send(t, syscall.SIGTERM) // that confirms all that may be confirmed
				r.relay.AwaitEnd(t, deployment.Timeout)

				if mode == "no_data" {
					r.Exec(`DELETE FROM audit.ledger WHERE key = 'late' AND body ->> 'version' = '1'`) // the judge then rejects that record
				}
				r.relay = r.Relay("-snapshot.mode", mode).Streaming(t)
				r.RequireDelivered()

				r.relay.Stop(t) // a restart needs no choice
				r.Relay("-check").MustEnd(t, 0)
			})
		}
	}
}

// The manual lets the operator remove the option once the relay streams.
func TestChoiceToSkipAJoiningTableOutlastsAShutdown(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "TABLE public.outbox")
	r.relay.Stop(t)
	r.Exec(r.lateEventSQL(1))
	r.relay = r.Relay("-snapshot.mode", "no_data").Streaming(t)
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)
	id := deployment.Query[string](r.Deployment, r.lateEventSQL(2)+` RETURNING id::text`)
	r.must(r.Consumer.WaitFor(r.Context(), []judge.Committed{{ID: id}}))
	r.relay.Stop(t)
	r.Relay("-check").MustEnd(t, 0)
}

func TestJoiningTableNeedsNoChoiceIfTheSlotHoldsItsRows(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "TABLE public.outbox")
	r.relay.Stop(t)
	r.relay = r.Relay().Streaming(t)
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)
	r.Exec(r.lateEventSQL(1))
	r.must(r.Judge().ExactlyOnce())

	r.relay.Stop(t) // the slot no longer holds that row
	r.Relay("-check").MustEnd(t, 0)
}

// Whether the slot will have the open transaction's row depends on the state of pgoutput's caches.
func TestJoiningTableIsJudgedAfterItsOpenWriters(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "TABLE public.outbox")
	r.relay.Stop(t)
	commit := r.openLateWriter()
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)
	r.Exec(r.lateEventSQL(1))
	r.relay = r.Relay("-snapshot.mode=initial").Streaming(t)
	r.awaitFirstTable()
	r.requireNoLateEvent()

	commit()
	r.AwaitDelivery()
	r.RequireDelivered()
}

func TestSetupSendsTheRowsOfATableThatWasPublishedByHand(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, numberedTable, "TABLE public.outbox")
	r.awaitCheckpoint()
	r.relay.Stop(t)
	r.Exec(r.lateEventSQL(1))
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)
	r.Exec(r.lateEventSQL(2))
	r.relay = r.Relay().Streaming(t)
	r.relay.AwaitRed(t, deployment.Timeout, "To send them by slot recovery, run -setup")
	r.awaitFirstTable()
	r.requireNoLateEvent()

	r.SetUp()
	r.AwaitDelivery()
	r.relay.AwaitReady(t)
	r.RequireDelivered()
}

// The first checkpoint takes the existing rows on trust, so it must not begin while a table waits for the choice.
func TestTurningOnSlotRecoveryDoesNotAnswerTheQuestion(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "TABLE public.outbox")
	r.relay.Stop(t)
	r.Exec(r.lateEventSQL(1))
	r.Relay("-setup", "-setup.url", r.AdminURL(), "-slot.recover").MustEnd(t, 2, joiningChoice...)
	r.Relay().MustEnd(t, 2, joiningChoice...)

	r.relay = r.Relay("-snapshot.mode=initial").Streaming(t)
	r.RequireDelivered()
}

func TestUnreadableJoiningTableWaitsForTheGrantWhileTheOthersFlow(t *testing.T) {
	t.Parallel()
	const grant = `GRANT SELECT ON "late"."outbox" TO "outbox_relay"`
	for _, options := range [][]string{nil, {"-snapshot.mode=initial"}} {
		t.Run(fmt.Sprint(options), func(t *testing.T) {
			t.Parallel()
			r := beforeJoining(t, plainTable, "ALL TABLES")
			r.relay.Stop(t)
			r.Exec(`REVOKE SELECT ON late.outbox FROM outbox_relay`)
			r.Exec(r.lateEventSQL(1))
			r.relay = r.Relay(options...).Streaming(t)
			r.relay.AwaitRed(t, deployment.Timeout, grant)
			r.awaitFirstTable()
			r.requireNoLateEvent()

			r.Exec(grant)
			r.AwaitDelivery()
			r.relay.AwaitReady(t)
			r.RequireDelivered()
		})
	}
}

// bd249f3b sends every table, leaves the list of tables as it is, and stores an owner without its ending.
func TestTableThatJoinedDuringARollbackNeedsNoChoice(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "ALL TABLES")
	r.Exec(r.lateEventSQL(1))
	deployment.DB(r.Server).AwaitConfirmed(t, "outbox_relay", nil)
	r.relay.Stop(t)
	r.Relay("-check").MustEnd(t, 2, joiningChoice...)

	r.Exec(`UPDATE outbox_relay SET owner = replace(owner, ' with tables', '')`)
	r.Relay("-check").MustEnd(t, 0)
}

func TestOpenWriterDoesNotHoldBackATableThatWasAlwaysPublished(t *testing.T) {
	t.Parallel()
	r := beforeJoining(t, plainTable, "ALL TABLES")
	r.relay.Stop(t)
	commit := r.openLateWriter()
	r.Exec(r.lateEventSQL(1))
	r.relay = r.Relay().Streaming(t)
	r.AwaitDelivery()

	commit()
	r.must(r.Judge().ExactlyOnce())
}

func TestDroppingAWithheldTableEndsTheQuestion(t *testing.T) {
	t.Parallel()
	r := withOlderLateRow(t)
	r.relay = r.Relay(`-table.include.list=.*[.]outbox`).Streaming(t)
	r.awaitFirstTable()
	r.relay.AwaitRed(t, deployment.Timeout, joiningChoice...)

	r.Exec(`DROP TABLE late.outbox`)
	deployment.DB(r.Server).AwaitConfirmed(t, "outbox_relay", nil)
	r.relay.AwaitReady(t)
}

func TestDetachedPartitionNeedsNoChoice(t *testing.T) {
	t.Parallel()
	const pattern = `-table.include.list=public.outbox,late.events.*`
	r := beforeJoining(t, plainTable, "ALL TABLES")
	r.relay.Stop(t)
	r.Exec(`ALTER PUBLICATION outbox_relay SET (publish_via_partition_root);
		CREATE TABLE late.events (LIKE late.outbox INCLUDING DEFAULTS) PARTITION BY LIST (type);
		CREATE TABLE late.events_old PARTITION OF late.events DEFAULT; GRANT SELECT ON ALL TABLES IN SCHEMA late TO outbox_relay`)
	r.relay = r.Relay(pattern).Streaming(t)
	id := deployment.Query[string](r.Deployment, strings.Replace(r.lateEventSQL(1), "late.outbox", "late.events", 1)+` RETURNING id::text`)
	r.must(r.Consumer.WaitFor(r.Context(), []judge.Committed{{ID: id}}))
	r.relay.Stop(t)

	r.Exec(`ALTER TABLE late.events DETACH PARTITION late.events_old`)
	r.Relay(pattern, "-check").MustEnd(t, 0)
}

// withOlderLateRow returns a stopped relay whose slot lacks the first of two events of late.outbox.
func withOlderLateRow(t *testing.T) *rig {
	t.Helper()
	r := beforeJoining(t, plainTable, "TABLE public.outbox")
	r.relay.Stop(t)
	r.Exec(r.lateEventSQL(1))
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)
	r.Exec(r.lateEventSQL(2))
	return r
}

const snapshotPostponed = "the snapshot of a new outbox table is postponed"

func TestRejectedSnapshotOfAJoiningTableDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	r := withOlderLateRow(t)
	accept := r.RejectTopic(r.Topic("late"))
	r.relay = r.Relay("-snapshot.mode=initial").Listening(t)
	r.awaitFirstTable()
	r.relay.AwaitRed(t, deployment.Timeout, snapshotPostponed)
	r.requireNoLateEvent()

	accept()
	r.AwaitDelivery()
	r.relay.AwaitReady(t)
	r.RequireDelivered()
}

func TestOpenWriterOfAJoiningTableDoesNotStopTheOthersBeforeItsSnapshot(t *testing.T) {
	t.Parallel()
	r := withOlderLateRow(t)
	commit := r.openLateWriter()
	r.relay = r.Relay("-snapshot.mode=initial").Listening(t)
	r.awaitLog(0, snapshotPostponed)
	r.awaitFirstTable()
	r.requireNoLateEvent()

	commit()
	r.AwaitDelivery()
	r.RequireDelivered()
}

func TestUnpublishingAWithheldTableFreesTheSlotAndIsNoChoice(t *testing.T) {
	t.Parallel()
	r := withOlderLateRow(t)
	r.relay = r.Relay().Streaming(t)
	r.awaitFirstTable()
	r.relay.AwaitRed(t, deployment.Timeout, joiningChoice...)

	r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE late.outbox`)
	deployment.DB(r.Server).AwaitConfirmed(t, "outbox_relay", nil)
	r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE late.outbox`)
	r.relay.AwaitRed(t, deployment.Timeout, joiningChoice...)
}
