package source

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Every state must match exactly one row.
func TestDecide(t *testing.T) {
	t.Parallel()
	const wal, table, noRow = progress.Streams, progress.Polls, progress.NoMode
	no, yes, either := []bool{false}, []bool{true}, []bool{false, true}
	usable, gone, anySlot := []SlotState{SlotUsable}, []SlotState{SlotMissing, SlotLost}, []SlotState{SlotUsable, SlotMissing, SlotLost}
	rows := []struct {
		requested, recorded progress.Mode
		recover, fresh      []bool
		slot                []SlotState
		want                Action
	}{
		{wal, noRow, no, either, anySlot, Stream},
		{wal, noRow, yes, either, anySlot, RequireSetup},
		{wal, wal, no, either, anySlot, StreamAfterPolling},
		{wal, wal, yes, either, usable, StreamAndCheckpoint},
		{wal, wal, yes, yes, gone, StreamAndCheckpoint},
		{wal, wal, yes, no, gone, Recover},
		{wal, table, either, no, anySlot, SwitchToReplication},
		{wal, table, either, yes, usable, SwitchToReplication},
		{wal, table, either, yes, gone, CheckFirstStart},
		{table, noRow, either, either, anySlot, Poll},
		{table, table, either, either, anySlot, Poll},
		{table, wal, no, either, anySlot, SwitchToPolling},
		{table, wal, yes, either, usable, SwitchToPolling},
		{table, wal, yes, yes, gone, SwitchToPolling},
		{table, wal, yes, no, gone, Recover},
	}
	covered := make(map[State]bool)
	for _, row := range rows {
		state := State{Requested: row.requested, Recorded: row.recorded}
		for _, state.Recover = range row.recover {
			for _, state.Fresh = range row.fresh {
				for _, state.Slot = range row.slot {
					if got := Decide(state); got != row.want || covered[state] {
						t.Errorf("Decide(%+v) = %q, want %q from one row", state, got, row.want)
					}
					covered[state] = true
				}
			}
		}
	}
	if want := 2 * 3 * 2 * 2 * 3; len(covered) != want {
		t.Errorf("the table covers %d of %d states", len(covered), want)
	}
}
