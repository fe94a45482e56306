package polling

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

func TestJournalReplaysExactlyTheAcknowledgedSteps(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(5, 6))
	o := &outbox{numbered: new(cursor.Table)}
	var j journal
	history := []cursor.Cursor{{}}
	for range 2000 {
		e := entry{of: o, kind: rowRead, at: o.read.Done + 1}
		if random.IntN(4) == 0 {
			e.kind, e.at = step(random.IntN(int(snapshotted))), max(1, o.read.Done+random.Int64N(20)-15)
		}
		j.add(e)
		history = append(history, o.read.Clone())
		if random.IntN(8) == 0 {
			confirmed := j.settled + random.Uint64N(j.last-j.settled+1)
			j.settle(confirmed)
			if want := history[confirmed]; o.acked.Done != want.Done || !slices.Equal(o.acked.Gaps, want.Gaps) || !slices.Equal(o.acked.Skipped, want.Skipped) {
				t.Fatalf("step %d: acknowledged %+v, want %+v", confirmed, o.acked, want)
			}
		}
	}
}

func TestJournalStaysSmallBehindABlockedEvent(t *testing.T) {
	t.Parallel()
	var j journal
	o := new(outbox)
	for position := range int64(100_000) {
		j.add(entry{of: o, kind: rowRead, at: position + 1, anchor: new(cursor.Anchor)})
	}
	if len(j.entries) > maxAnchors {
		t.Errorf("%d entries", len(j.entries))
	}
}
