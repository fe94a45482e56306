package checkpoint

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Two concurrent batch jobs get alternating positions, and the slot has one job's rows after the other's.
func TestInterleavedPositionsDoNotStallCheckForDeletedRows(t *testing.T) {
	const table, count = 16400, 2_000_000
	w := &waitingRows{filter: filter{column: "position"}, counts: true, positions: make(map[uint32][]cursor.Range)}
	w.filter.load([]progress.Row{{OID: table}}, "")
	rel := &schema.Relation{OID: table, Columns: []schema.Column{{Name: "position"}}}

	deadline := time.Now().Add(time.Minute) // linear time takes less than a second, and quadratic time many minutes
	for _, first := range []int{1, 2} {
		for position := first; position <= count; position += 2 {
			if err := w.Insert(rel, []schema.Datum{{Bytes: strconv.AppendInt(nil, int64(position), 10)}}); err != nil {
				t.Fatal(err)
			}
			if time.Now().After(deadline) {
				t.Fatalf("still at position %d", position)
			}
		}
	}
	if got, want := w.of(table), (cursor.Ranges{{Lo: 1, Hi: count}}); !slices.Equal(got, want) {
		t.Errorf("positions = %v, want %v", got, want)
	}
}
