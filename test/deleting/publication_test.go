package deleting_test

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

const (
	unpublishSQL = `ALTER PUBLICATION outbox_relay DROP TABLE outbox`
	publishSQL   = `ALTER PUBLICATION outbox_relay ADD TABLE outbox`
)

// The slot has every event, so none may be lost, and none needs to be written again.
func TestHarmlessChangeOfPublication(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes)
		r.runWithRecovery()
		r.stop()
		r.Exec(`ALTER PUBLICATION outbox_relay SET (publish = 'insert, truncate')`)
		r.AwaitWrites()
		if deletes {
			remedy := r.awaitRemedy()
			requireInOrder(t, remedy, "-slot.recover=false", "remove it only if every writer keeps its rows")
			requireNone(t, remedy, "'polling'")
			r.AwaitWrites()
			r.startAsAdvised(remedy)
		} else {
			r.stream()
		}
		r.RequireDelivered()
	})
}

func TestUnpublishedTable(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes, noRecovery)
		r.stream()
		r.StartWriting()
		since := time.Now().Add(-time.Second) // for the transactions that are open
		r.Exec(unpublishSQL)
		remedy := r.awaitError(`"message":"new rows may not be relayed"`)
		requireInOrder(t, remedy, "1. Stop writers that delete their rows", "run:", "Start the writers", "write again")
		r.AwaitWrites()
		r.Exec(printed.SQL(t, remedy))
		r.awaitError("new rows are relayed again")
		if deletes {
			r.WriteAgain(since)
		} else {
			r.StopWriting()
			r.resendAsAudited()
		}
		r.RequireArrived()
	})
}

// One writer deletes its rows and another keeps them, so the slot and the table each have events that the other lacks.
func TestUnpublishedRowsBesideDeletingWriter(t *testing.T) {
	t.Parallel()
	r := setUp(t, true)
	r.runWithRecovery()
	r.StopWriting()
	r.stop()
	r.Exec(unpublishSQL)
	r.Exec(r.InsertSQL())
	r.Exec(publishSQL)
	r.StartWriting()
	remedy := r.awaitRemedy()
	requireInOrder(t, remedy, "start once with", "-verify true")
	r.startAsAdvised(remedy)
	r.resendAsAudited()
	r.RequireDelivered()
}

// The writers begin to delete while the relay is down, so no doubt is stored. The sequence's repair would lead through polling.
func TestReusedPositionsBesideDeletingWriter(t *testing.T) {
	t.Parallel()
	r := setUp(t, true)
	r.stream()
	for range 5 {
		r.Exec(r.InsertSQL())
	}
	r.Await(`SELECT done = 5 AND state ->> 'publications' IS NOT NULL FROM outbox_relay`)
	r.stop()
	r.Exec(`SELECT setval(pg_get_serial_sequence('outbox', 'position'), 1)`)
	r.Exec(r.InsertSQL())
	r.Exec(`ALTER PUBLICATION outbox_relay SET (publish = 'insert, truncate')`)
	r.StartWriting()
	r.AwaitWrites()
	remedy := r.awaitRemedy()
	requireInOrder(t, remedy, "positions were reused", `If any writer deletes its rows, skip to "Deleted rows"`, "run:")
	r.Exec(printed.Choice(t, remedy, "Deleted rows:"))

	// Only the snapshot ends the halt, so an operator who leaves the steps here cannot hide the row.
	r.Exec(`SELECT setval(pg_get_serial_sequence('outbox', 'position'), 1000000)`)
	r.Relay("-slot.recover=false").MustEnd(t, exitOperator, "positions were reused")

	r.stream(printed.Words(t, printed.Choice(t, remedy, "start once with"))...)
	r.RequireDelivered()
}
