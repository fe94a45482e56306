package deleting_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

const (
	advanceSQL       = `SELECT pg_replication_slot_advance('outbox_relay', pg_current_wal_lsn())`
	resetSequenceSQL = `SELECT setval(pg_get_serial_sequence('outbox', 'position'), 1, false)`
)

// between returns a fault that writes an event between two statements.
func between(first, second string) func(*rig) {
	return func(r *rig) {
		r.Exec(first)
		r.writeEvent()
		r.Exec(second)
	}
}

func execute(sql string) func(*rig) { return func(r *rig) { r.Exec(sql) } }

// exitAfter causes a fault while the relay is stopped and the application writes, and returns the next start's error.
func (r *rig) exitAfter(fault func(*rig), code int) string {
	r.t.Helper()
	r.stop()
	r.writeEvent()
	fault(r)
	r.writeEvent()
	r.relay = r.Relay()
	r.relay.MustEnd(r.t, code)
	return r.relay.LastError(r.t)
}

// requireSameInCheck requires that -check prints the lines of a message.
func (r *rig) requireSameInCheck(message string, code int) {
	r.t.Helper()
	requireInOrder(r.t, r.run(code, "-check"), strings.SplitAfter(message, "\n")[1:]...)
}

func TestProceduresWithoutRecovery(t *testing.T) {
	t.Parallel()
	for name, incident := range map[string]struct {
		fault func(*rig)
		code  int
		inWAL bool // so -check cannot see it
	}{
		"slot dropped":      {fault: (*rig).DropSlot, code: exitOperator},
		"slot invalidated":  {fault: (*rig).InvalidateSlot, code: exitOperator},
		"slot moved":        {fault: execute(advanceSQL), code: exitOperator},
		"table unpublished": {fault: execute(unpublishSQL), code: exitConfig},
		"no inserts":        {fault: execute(`ALTER PUBLICATION outbox_relay SET (publish = 'truncate')`), code: exitConfig},
		"publication recreated": {
			fault: between(`DROP PUBLICATION outbox_relay`, `CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert')`),
			code:  exitOperator,
			inWAL: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBothWriters(t, func(t *testing.T, deletes bool) {
				r := setUp(t, deletes, noRecovery)
				r.stream()
				message := r.exitAfter(incident.fault, incident.code)
				if !incident.inWAL {
					r.requireSameInCheck(message, incident.code)
				}
				r.resolve(printed.Read(t, message).Steps)
			})
		})
	}
}

func TestProcedureOfRunningRelay(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes, noRecovery)
		r.stream()
		r.Exec(unpublishSQL)
		r.writeEvent()
		r.resolve(printed.Read(t, r.awaitError(`"message":"new rows may not be relayed"`)).Steps)
	})
}

func TestProcedureForAPublicationThatStaysDropped(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes, noRecovery)
		r.stream()
		r.commit(`DROP PUBLICATION outbox_relay; ` + r.InsertSQL())
		r.relay.MustEnd(t, exitOperator)
		r.resolve(printed.Read(t, r.relay.LastError(t)).Steps)
	})
}

// The relay has not observed a deletion, so it only warns that such events are lost.
func TestSetupWhilePollingWithoutAPublication(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes)
		r.stream()
		r.checkpointRows()
		r.Exec(`DROP PUBLICATION outbox_relay; ` + r.InsertSQL())
		// Until the stream has ended, the slot's monitor can report the missing publication too, in other words.
		message := r.awaitError("mode switch is waiting")
		r.writeEvent()
		printed.Golden(t, "polling-without-publication", message)
		r.SetUp()
		r.Await(`SELECT mode = 'replication' FROM outbox_relay`)
		r.WriteAgain(time.Time{})
		r.RequireDelivered()
	})
}

func TestObservedDeletionKeepsTheProcedure(t *testing.T) {
	t.Parallel()
	r := setUp(t, true)
	r.runWithRecovery()
	r.StopWriting()
	r.awaitError(evidence)
	r.Exec(unpublishSQL)
	running := r.awaitError(`"message":"new rows may not be relayed"`)
	requireInOrder(t, running, "1. Stop writers that delete their rows", "ADD TABLE")
	r.stop()
	r.requireSameInCheck(running, exitConfig)
	requireInOrder(t, r.run(exitConfig), "1. Stop writers that delete their rows", "ADD TABLE")
}

func TestProcedureForAMovedSlotAndReusedPositions(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes)
		r.stream()
		r.checkpointRows()
		message := printed.Read(t, r.exitAfter(func(r *rig) {
			r.Exec(resetSequenceSQL + "; " + r.InsertSQL())
			r.Exec(advanceSQL)
		}, exitOperator))
		requireInOrder(t, message.Steps[0].Text, `If any writer deletes its rows, skip to "Deleted rows"`)
		if deletes {
			r.resolve(message.Alternatives)
		} else {
			r.resolve(message.Steps[1:])
		}
	})
}

// checkpointRows delivers three rows that stay in the table.
func (r *rig) checkpointRows() {
	r.t.Helper()
	for range 3 {
		r.Exec(r.InsertSQL())
	}
	r.Await(`SELECT done = 3 AND (mode = 'polling' OR state ->> 'publications' IS NOT NULL) FROM outbox_relay`)
}

func TestProceduresWhenRecoveryCannotBeComplete(t *testing.T) {
	t.Parallel()
	afterCleanup := func(fault func(*rig)) func(*rig) {
		return func(r *rig) {
			r.Exec(`DELETE FROM outbox WHERE position <= 3`)
			fault(r)
		}
	}
	for name, fault := range map[string]func(*rig){
		"slot dropped":      afterCleanup((*rig).DropSlot),
		"slot moved":        afterCleanup(execute(advanceSQL)),
		"table unpublished": afterCleanup(between(unpublishSQL, publishSQL)),
		"sequence reset": func(r *rig) {
			r.Exec(resetSequenceSQL + "; " + r.InsertSQL())
			r.DropSlot()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBothWriters(t, func(t *testing.T, deletes bool) {
				r := setUp(t, deletes)
				r.stream()
				r.checkpointRows()
				r.resolve(printed.Read(t, r.exitAfter(fault, exitOperator)).Steps)
			})
		})
	}
}

func TestProcedureForHaltedPolling(t *testing.T) {
	t.Parallel()
	r := setUp(t, false, "mode=polling")
	r.relay = r.Relay().Streaming(t)
	r.checkpointRows()
	message := r.exitAfter(execute(resetSequenceSQL), exitConfig)
	block := regexp.MustCompile(`DO \$\$ .* \$\$`) // it has OIDs and transaction ids
	printed.Golden(t, "polling-halted", block.ReplaceAllLiteralString(message, "DO $$ the repair $$"))
	r.resolve(printed.Read(t, message).Steps)
}

// A migrated connector has snapshot.mode=initial, with which a new slot skips nothing.
func TestFirstStartDoesWhatItsAdviceSays(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]struct {
		promise string
		missing int
	}{
		"":        {"skip the events written so far", 1},
		"no_data": {"skips the events written so far", 1},
		"initial": {"also sends the table's existing rows", 0},
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			config := deployment.Config{FakeKafka: true}
			if mode != "" {
				config.Options = []string{"snapshot.mode=" + mode}
			}
			r := &rig{Deployment: deployment.New(t, config).RecordSlot(), t: t}
			r.Exec(`GRANT SELECT ON outbox TO outbox_relay`)
			r.writeEvent()
			r.stream(printed.Words(t, printed.Choice(t, r.awaitRemedy(), want.promise))...)
			if report := r.Judge(); len(report.Missing) != want.missing {
				t.Errorf("want %d missing events: %s", want.missing, report)
			}
		})
	}
}
