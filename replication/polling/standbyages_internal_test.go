package polling

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

func TestStandbyDatesTheRowsThatTheLeaderHasNotSeen(t *testing.T) {
	t.Parallel()
	var seen standbyAges
	for second, last := range []int64{900, 10, 20, 30, 30, cursor.Unreadable, 40} { // the sequence is set back at first
		seen.add(1, last, time.Unix(int64(100+second), 0))
	}
	row := &progress.Row{OID: 1, Cursor: cursor.Cursor{Done: 10}}
	row.State.Backlog = []progress.Sighting{{Position: 20, UnixMilli: 50_000}}
	a := ages{sightings: seen.after(row)}
	for position, want := range map[int64]int64{11: 50, 21: 103, 40: 106, 41: 200} {
		if got := a.firstSeen(position, time.Unix(200, 0)).Unix(); got != want {
			t.Errorf("position %d was first seen at %d, want %d", position, got, want)
		}
	}
}
