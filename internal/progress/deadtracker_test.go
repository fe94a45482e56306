package progress

import "testing"

func TestUnstoredDeadLettersAreBoundedAndComplete(t *testing.T) {
	const table, count = 7, 1_000_000
	dead := NewDeadLetters()
	for i := range int64(count) {
		if dead.Add(table, 2*i+1); i%30_000 == 0 {
			dead.Unstored(table) // a write that fails
		}
	}
	set := dead.Unstored(table)
	if len(set) > maxUnstoredRanges {
		t.Errorf("%d ranges", len(set))
	}
	for i := range int64(count) {
		if !set.Contains(2*i + 1) {
			t.Fatalf("position %d is forgotten", 2*i+1)
		}
	}
	dead.Add(table, 3*count)
	Store{}.Tracking(dead).Committed(&StoredRow{oid: table})
	if rest := dead.Unstored(table); rest.Count() != 1 {
		t.Errorf("after the commit: %v, want only the position that was added during the write", rest)
	}
}
