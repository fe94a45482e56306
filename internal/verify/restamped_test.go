package verify

import "testing"

// After an outage, the producer may have given the older event the later timestamp.
func TestRestampedRecordDoesNotCountAsNewer(t *testing.T) {
	t.Parallel()
	const early, late, restamped = 1_001, 60_001, 60_000
	for _, test := range []struct {
		record, letter int64
		decides        bool
	}{
		{early, late, true},
		{late, early, true},
		{early, restamped, false},
		{restamped, early, false},
		{restamped, late, true}, // the record was read at that time or before
	} {
		var end keyEnd
		end.lastOriginal.timestamp, end.letter.timestamp = test.record, test.letter
		if got := end.newerByTime(timestamps{}) != nil; got != test.decides {
			t.Errorf("a record at %d and a dead letter at %d: decided %t, want %t", test.record, test.letter, got, test.decides)
		}
	}
}
