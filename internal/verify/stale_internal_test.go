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

func TestKeyIsUnjudgedUnlessItsOrderDecides(t *testing.T) {
	t.Parallel()
	sent := func(rank int64, txn uint32, offset uint64) event {
		e := event{rank: rank, txn: txn}
		e.arrival, e.lastRecord, e.match = offset, offset, identical
		return e
	}
	for name, test := range map[string]struct {
		byRank   []event
		unjudged bool
	}{
		"one row without a position":       {byRank: []event{sent(0, 1, 1)}},
		"two rows without a position":      {byRank: []event{sent(0, 1, 1), sent(0, 2, 2)}, unjudged: true},
		"a numbered row follows them":      {byRank: []event{sent(0, 1, 1), sent(0, 2, 2), sent(1, 3, 3)}},
		"one of them follows that row":     {byRank: []event{sent(0, 1, 2), sent(1, 2, 1)}, unjudged: true},
		"stale":                            {byRank: []event{sent(1, 1, 2), sent(2, 2, 1)}},
		"the older row was updated":        {byRank: []event{sent(1, 3, 2), sent(2, 2, 1)}, unjudged: true},
		"the newest row has no record yet": {byRank: []event{sent(0, 1, 1), sent(0, 2, 2), {rank: 1}}},
	} {
		key := keyHistory{topic: &topic{order: DeclaredOrder, table: &Table{}}}
		for _, e := range test.byRank {
			key.add(&e)
		}
		if key.unjudged() != test.unjudged {
			t.Errorf("%s: want unjudged to be %t", name, test.unjudged)
		}
	}
}
