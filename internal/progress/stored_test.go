package progress

import (
	"encoding/json"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

// A relay that is upgraded during a search for reused positions must continue it. The upgrade suite cannot stop a
// release at that moment, so this is the key as release 6 stores it.
func TestStateKeepsTheSearchOfRelease6(t *testing.T) {
	t.Parallel()
	const stored = `{"descent": {"from": 140000, "since": {"oldest": "751", "next": "754", "open": "{751,753}"}}}`
	var state stateColumn
	if err := json.Unmarshal([]byte(stored), &state); err != nil {
		t.Fatal(err)
	}
	want := cursor.Descent{From: 140000, Since: cursor.Horizon{Oldest: 751, Next: 754, Open: "{751,753}"}}
	if state.Descent != want {
		t.Errorf("the search is %+v, want %+v", state.Descent, want)
	}
}
