package source

import (
	"context"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestFailedSessionLeavesItsUnacknowledgedEventInTheSlot(t *testing.T) {
	t.Parallel()
	for name, broken := range map[string]bool{"the stream has failed": true, "the producer has failed": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStreamRig(t, false)
			failed := r.read(func(h *stuckHandler) {
				r.insert(h, "acknowledged")
				r.insert(h, stuckRow)
			}).source
			if err := failed.Salvage(t.Context(), broken); err != nil {
				t.Logf("salvage: %v", err) // a timeout only causes duplicates
			}
			failed.Close()
			r.read(func(h *stuckHandler) {
				if rows := r.insert(h, "next"); !slices.Contains(rows, stuckRow) {
					t.Errorf("the next session reads %v, without the unacknowledged event", rows)
				}
			})
		})
	}
}

func TestCheckpointOmitsAnUnacknowledgedEvent(t *testing.T) {
	t.Parallel()
	r := newStreamRig(t, true)
	h := r.read(func(h *stuckHandler) {
		r.checkpointAt(0)
		r.insert(h, "acknowledged")
		r.insert(h, stuckRow)
		r.checkpointAt(1)
	})
	if err := h.source.Salvage(t.Context(), false); err != nil {
		t.Logf("salvage: %v", err) // a timeout only causes duplicates
	}
	if done := r.checkpointAt(1); done != 1 {
		t.Errorf("the checkpoint is at %d, but only row 1 is acknowledged", done)
	}
}

// The next start would take a slot beyond the stored limit for one that another program has moved.
func TestSlotIsNotConfirmedBeyondTheStoredLimit(t *testing.T) {
	t.Parallel()
	h := newStreamRig(t, true).open()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := h.source.Run(t.Context(), stopped, h.consumer()); err != nil {
		t.Fatal(err)
	}
	h.delivery.acked.Store(uint64(pgtest.FarAhead))
	if got := h.source.(*stream).consumer.Handler.Confirmed(); got >= pgtest.FarAhead {
		t.Errorf("the stream may confirm %s, although no checkpoint has stored that position", got)
	}
}
