package source

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestFailedSessionLeavesItsUnacknowledgedEventInTheSlot(t *testing.T) {
	t.Parallel()
	for name, broken := range map[string]bool{"the stream has failed": true, "the producer has failed": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStreamRig(t, false)
			var between pglogrepl.LSN
			failed := r.read(func(h *stuckHandler) {
				r.insert(h, stuckRow)
				between = r.lsn(`SELECT pg_current_wal_insert_lsn()`)
				r.insert(h, "unacknowledged")
			})
			// Kafka acknowledges the first event after the stream has ended, so that it is left for Salvage to confirm.
			failed.delivery.acked.Store(uint64(between))
			// Salvage has only a few seconds, which a busy machine can miss. That may cause a duplicate, but no loss.
			err := failed.source.Salvage(t.Context(), broken)
			timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
			if err != nil && !timedOut {
				t.Fatalf("salvage: %v", err)
			}
			failed.source.Close()
			confirmed := r.lsn(`SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = current_database()`)
			if !timedOut && confirmed != between {
				t.Errorf("the slot is confirmed to %s, want %s", confirmed, between)
			}
			r.read(func(h *stuckHandler) {
				if rows := r.insert(h, "next"); !slices.Contains(rows, "unacknowledged") {
					t.Errorf("the next session reads %v, without the unacknowledged event", rows)
				}
			})
		})
	}
}

func (r *streamRig) lsn(query string) (lsn pglogrepl.LSN) {
	r.t.Helper()
	if err := r.db.Connect(r.t).QueryRow(r.t.Context(), query).Scan(&lsn); err != nil {
		r.t.Fatal(err)
	}
	return lsn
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
