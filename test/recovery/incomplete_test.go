package recovery_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// requireWarning requires the log, the metric, /status and -check to report that a lost slot
// could not be recovered, while events still flow. It returns the log line.
func (r *rig) requireWarning(reason string) procs.Line {
	r.t.Helper()
	line := r.awaitLog(0, "slot recovery would fail if the slot were lost")
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 0 })
	for _, text := range []string{line.Text, r.relay.Get(r.t, "/status")} {
		if !strings.Contains(text, reason) {
			r.t.Errorf("%q is not in %s", reason, text)
		}
	}
	r.Relay("-check").MustEnd(r.t, 0, "would not survive a failover", reason)
	r.AwaitDelivery()
	return line
}

// requireRefusal requires exit code 3 from the running relay, from -check and from another start.
func (r *rig) requireRefusal(reason string) {
	r.t.Helper()
	r.relay.MustEnd(r.t, exitOperator, reason)
	r.Relay("-check").MustEnd(r.t, exitOperator)
	r.relay = r.Relay()
	r.relay.MustEnd(r.t, exitOperator, reason)
}

// followAdvice executes the SQL in the error of a log line.
func (r *rig) followAdvice(line procs.Line) {
	r.t.Helper()
	message, _ := procs.LineField(line.Text, "error")
	r.Exec(printed.SQL(r.t, message))
}

// resumeAsAdvised executes the SQL with which the relay exited, and starts it again.
func (r *rig) resumeAsAdvised() {
	r.t.Helper()
	r.followAdvice(r.awaitLog(0, `"exit_code":3`))
	r.restart()
	r.AwaitWrites()
	r.awaitCheckpoint()
}

// requireMissingOnly requires that exactly the events with these ids did not arrive.
func (r *rig) requireMissingOnly(ids ...string) {
	r.t.Helper()
	report := r.Judge()
	if len(report.Missing) != len(ids) {
		r.t.Fatalf("want %d missing events: %s", len(ids), report)
	}
	report.Missing = slices.DeleteFunc(report.Missing, func(c judge.Committed) bool { return slices.Contains(ids, c.ID) })
	r.must(report.AtLeastOnce())
}

func (r *rig) insertThenDelete() {
	r.t.Helper()
	r.Exec(r.InsertSQL() + `; DELETE FROM outbox WHERE position = currval('outbox_position_seq')`)
}

// The stream carries such a row, but polling would not read it.
func TestPositionBelowOneIsReported(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload, position) OVERRIDING SYSTEM VALUE
		VALUES (gen_random_uuid(), $1, 'zero', 'Changed', '{"version": 1}', 0)`, r.AggregateType("public"))
	r.requireWarning("below 1")
}

func TestInsertThenDelete(t *testing.T) {
	t.Parallel()
	const reason = "right after they are inserted"
	r := start(t, deployment.Config{FakeKafka: true})
	r.insertThenDelete()
	r.followAdvice(r.requireWarning(reason))
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 1 })

	r.insertThenDelete()
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 0 })
	r.dropSlotInOutage()
	r.requireRefusal(reason)
	r.resumeAsAdvised()
	r.RequireDelivered()
}

// Polling cannot see the deleted event, and the stream after polling would discard it.
func TestRecreatedSlotIsStreamedInsteadOfDoubtfulRecovery(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.insertThenDelete()
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 0 })
	r.Outage(func() {
		r.DropSlot()
		r.CreateSlot()
		r.insertThenDelete()
	})
	r.relay.MustEnd(t, exitOperator, "may have been recreated", "-slot.recover=false")
	r.Relay("-check").MustEnd(t, exitOperator, "may have been recreated")
	r.keepSlotAsAdvised()
	r.requireComplete()
}

func TestForeignCleanupJob(t *testing.T) {
	t.Parallel()
	const reason = "a job other than outbox-pruner"
	r := start(t, deployment.Config{FakeKafka: true})
	r.StopWriting()
	r.awaitCheckpoint()
	r.Exec(`DELETE FROM outbox`)
	r.requireWarning(reason)

	var deleted string
	r.Outage(func() {
		deleted = deployment.Query[string](r.Deployment, r.InsertSQL()+` RETURNING id::text`)
		r.Exec(`DELETE FROM outbox`)
		r.StartWriting()
		r.DropSlot()
	})
	r.requireRefusal(reason)
	r.resumeAsAdvised()
	r.requireMissingOnly(deleted)
}

func TestSequenceResetIsReportedWhileStreaming(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.StopWriting()
	r.awaitCheckpoint()
	r.Exec(`SELECT setval('outbox_position_seq', 1)`)
	r.requireWarning("was set back")
	r.Outage(func() {
		r.StartWriting()
		r.DropSlot()
	})
	r.requireRefusal("positions")
	r.Relay("-check").MustEnd(t, exitOperator, "PERFORM setval")
	r.resumeAsAdvised()
	r.requireComplete()
}

func TestTableWithoutItsSequenceIsNotRecoveredSilently(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true, Schemas: []string{"public", "billing"}})
	r.StopWriting()
	r.stopRelay()
	r.Exec(`ALTER TABLE billing.outbox ALTER position DROP IDENTITY`)
	r.DropSlot()
	r.relay = r.Relay()
	r.relay.MustEnd(t, exitOperator, "no longer has a column position that owns a sequence")
	r.followAdvice(r.awaitLog(0, `"exit_code":3`))
	r.restart()
	id := deployment.Query[string](r.Deployment, r.InsertSQL()+` RETURNING id::text`)
	r.must(r.Consumer.WaitFor(r.Context(), []judge.Committed{{ID: id}}))
}

func TestRaisedSequenceCausesNoRecovery(t *testing.T) {
	t.Parallel()
	r := start(t, deployment.Config{FakeKafka: true})
	r.StopWriting()
	r.awaitCheckpoint()
	r.Exec(`SELECT setval('outbox_position_seq', 1)`)
	r.followAdvice(r.awaitLog(0, "was set back"))
	r.Exec(r.InsertSQL())
	r.awaitCheckpoint()
	r.awaitMetric("slot_recoverable", func(v float64) bool { return v == 1 })
	r.must(r.Judge().ExactlyOnce())
	r.requireNoRecovery()
}

func TestSwitchToPollingWaitsForRaisedSequence(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}), t: t}
	r.CreateSlot()
	r.ApplyDDL("-mode", "polling")
	for range 3 {
		r.Exec(r.InsertSQL())
	}
	r.Exec(`SELECT setval('outbox_position_seq', 1)`)
	r.relay = r.Relay("-mode", "polling").Listening(t)
	waiting := r.awaitLog(0, "was set back")
	if !strings.Contains(waiting.Text, "mode switch is waiting") {
		t.Errorf("the warning does not name its effect: %s", waiting.Text)
	}
	r.followAdvice(waiting)
	r.Await(`SELECT mode = 'polling' FROM outbox_relay`)
	r.DropSlot()
	r.must(r.Judge().ExactlyOnce())
}

// Logical replication does not copy sequences, so green numbers its rows from 1 again.
func TestBlueGreenSwitchWithoutSetval(t *testing.T) {
	t.Parallel()
	binaries := completeBinaries(t, newestMajor)
	r := start(t, deployment.Config{Server: pgserver.Config{Binaries: binaries}, FakeKafka: true})
	green := r.newGreen(binaries)
	r.Outage(func() {
		r.cutOver(green)
		r.StartWriting()
	})
	r.requireRefusal("positions")
	r.resumeAsAdvised()
	r.requireComplete()
}

// The position that the setup SQL stores is no checkpoint: older events may wait in the slot.
func TestSlotLostBeforeFirstCheckpoint(t *testing.T) {
	t.Parallel()
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true}).RecordSlot(), t: t}
	r.Relay("-slot.create").Streaming(t).Stop(t)
	r.StartWriting()
	r.ApplyDDL("-slot.recover")
	r.Relay("-slot.recover", "-check").MustEnd(t, 0, "no checkpoint yet")
	r.DropSlot()
	r.Relay("-slot.recover", "-check").MustEnd(t, exitOperator, "-slot.recover=false")
	r.relay = r.Relay("-slot.recover")
	r.relay.MustEnd(t, exitOperator, "does not exist")

	once := r.Relay(append([]string{"-slot.recover"}, r.printedOptionsOfExit()...)...).Listening(t)
	once.AwaitReady(t)
	r.AwaitDelivery()
	once.Stop(t)
	r.relay = r.Relay("-slot.recover").Listening(t)
	r.awaitCheckpoint()
	r.requireComplete() // rows from before the setup have no position
}

func TestLogicalMessagesAreRejectedAtStartup(t *testing.T) {
	t.Parallel()
	r := setUpByScript(t, deployment.Config{FakeKafka: true})
	r.Relay("-message.prefix.include.list", "outbox").MustEnd(t, exitConfig, "slot.recover", "exist only in the WAL")
}
