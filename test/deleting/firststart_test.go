package deleting_test

import (
	"testing"
)

// delaySlot opens a transaction on another table, for which the creation of a slot must wait.
func (r *rig) delaySlot() (commit func()) {
	r.t.Helper()
	conn := r.Connect()
	exec := func(sql string) {
		if _, err := conn.Exec(r.Context(), sql); err != nil {
			r.t.Fatal(err)
		}
	}
	exec(`BEGIN; CREATE TABLE other (i int)`)
	return func() { exec(`COMMIT`) }
}

const slotBlocked = "a new replication slot or a snapshot is blocked by an open transaction"

func TestFirstStartWithoutRecoveryIsNotReadyBeforeItsSlot(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes, noRecovery)
		commit := r.delaySlot()
		r.relay = r.Relay().Listening(t)
		r.relay.Await(t, 0, slotBlocked)
		if status, err := r.relay.Status(r.Context()); err != nil || status.Ready {
			t.Fatalf("the status without a slot is %+v (%v)", status, err)
		}
		commit()
		r.relay.AwaitReady(t)
		r.StartWriting()
		r.RequireDelivered()
	})
}

// The default setup makes the first start poll, even if slot recovery is turned off afterwards.
func TestFirstStartThatPollsSaysWhatToWaitFor(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes)
		commit := r.delaySlot()
		r.relay = r.Relay("-slot.recover=false").Listening(t)
		r.relay.Await(t, 0, slotBlocked)
		requireInOrder(t, r.relay.Stderr(), "first start", "misses the events of writers that delete their rows")
		if !deletes {
			r.StartWriting()
		}
		commit()
		r.relay.Await(t, 0, "mode changed")
		if deletes {
			r.StartWriting()
		}
		r.RequireDelivered()
	})
}
