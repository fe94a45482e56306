package deleting_test

import (
	"testing"
	"time"
)

// These tests never stop the writers. That loses more events meanwhile, so the remedy's order matters all the more.

// loseSlot stops the relay and replaces or drops its slot. It returns a time before which every event was delivered.
func (r *rig) loseSlot(fault func()) (since time.Time) {
	r.t.Helper()
	since = time.Now().Add(-time.Second) // for the transactions that are open
	r.AwaitDelivery()
	r.stop()
	r.AwaitWrites()
	fault()
	r.AwaitWrites()
	return since
}

// awaitRemedy starts a relay that must exit with code 3, and returns its error.
func (r *rig) awaitRemedy(args ...string) string {
	r.t.Helper()
	r.relay = r.Relay(args...)
	r.relay.MustEnd(r.t, exitOperator)
	return r.awaitError(`"exit_code":3`)
}

func TestLostSlotWithRecovery(t *testing.T) {
	t.Parallel()
	withBothWriters(t, func(t *testing.T, deletes bool) {
		r := setUp(t, deletes)
		r.runWithRecovery()
		since := r.loseSlot(r.DropSlot)
		if !deletes {
			r.stream()
			r.RequireDelivered()
			return
		}
		remedy := r.awaitRemedy()
		requireInOrder(t, remedy, "1. Stop writers that delete their rows", "run:", "wait until", "Start the writers", "write again")
		r.startAsAdvised(remedy)
		r.WriteAgain(since)
		r.RequireArrived()
	})
}

func TestLostSlotWithoutRecovery(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*rig){"dropped": (*rig).DropSlot, "invalidated": (*rig).InvalidateSlot} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBothWriters(t, func(t *testing.T, deletes bool) {
				r := setUp(t, deletes, noRecovery)
				r.stream()
				r.StartWriting()
				since := r.loseSlot(func() { fault(r) })
				remedy := r.awaitRemedy()
				requireInOrder(t, remedy, "writers that delete their rows", "start once with", "Wait until", "Start the writers", "write again")
				r.startAsAdvised(remedy)
				if deletes {
					r.WriteAgain(since)
					r.RequireArrived()
				} else {
					r.RequireDelivered()
				}
			})
		})
	}
}

// Only the events from before the new slot are written again, so those that wait in it must arrive by themselves.
func TestRecreatedSlotKeepsItsEvents(t *testing.T) {
	t.Parallel()
	r := setUp(t, true)
	r.runWithRecovery()
	r.StopWriting()
	r.AwaitDelivery()
	r.stop()
	r.DropSlot()
	r.CreateSlot()
	r.StartWriting()
	remedy := r.awaitRemedy()
	requireNone(t, remedy, "'polling'")
	r.startAsAdvised(remedy)
	r.RequireDelivered()
}
