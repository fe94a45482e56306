package catalog

import "testing"

// After a crash or a failover, a slot has neither its stamp nor its walsender, and WAL that was not flushed is overwritten.
func TestSlotIsRecognizedOnlyByFlushedWALOfTheSameTimeline(t *testing.T) {
	t.Parallel()
	var slot Slot
	slot.RestartLSN, slot.ConfirmedFlushLSN = 100, 400
	now := slot.Sighting(Server{}, WAL{Timeline: "2", Flushed: 500, Inserted: 500})
	for before, want := range map[WAL]bool{
		{Timeline: "2", Flushed: 200, Inserted: 200}: true,
		{Timeline: "1", Flushed: 200, Inserted: 200}: false,
		{Timeline: "2", Flushed: 50, Inserted: 200}:  false,
	} {
		if got := now.Continues(new(Slot).Sighting(Server{}, before)); got != want {
			t.Errorf("the slot counts as the one that was seen at %+v: %t, want %t", before, got, want)
		}
	}
}
