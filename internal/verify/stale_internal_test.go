package verify

import "testing"

// The older event was resent, so its first delivery follows that of the newer one.
func TestEventPrecedesAnotherAcrossMoreThan2To31Transactions(t *testing.T) {
	t.Parallel()
	ordered := &topic{order: DeclaredOrder, table: &Table{}}
	older, newer := &event{rank: 1, txn: 1}, &event{rank: 2, txn: 3 << 30}
	older.arrival, newer.arrival = 2, 1
	if !ordered.precedes(older, newer) {
		t.Error("the key does not count as ending on an old event")
	}
}
