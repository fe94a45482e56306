package receipt

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/router"
)

// polledFrom returns the events as polling reads them from a table.
func polledFrom(table string, renumbered uint64, streamed []*Event) (all []*Event) {
	for _, e := range streamed {
		all = append(all, &Event{Place: PolledPlace(table, &Origin{Renumbered: renumbered}, e.Position), Origin: Origin{Renumbered: renumbered}, Table: table, Record: e.Record})
	}
	return all
}

func polledEvents(from, to int) []*Event { return polledFrom("", 0, events(from, to, "a")) }

// sameKey returns the first event and the later ones of its key.
func sameKey(all []*Event) []*Event {
	return slices.DeleteFunc(slices.Clone(all), func(e *Event) bool { return !slices.Equal(e.Record.Key, all[0].Record.Key) })
}

// relay runs a session that commits the events that it does not skip.
func (h *history) relay(t *testing.T, size int, replayed []*Event) {
	t.Helper()
	w := h.window(t, size)
	for _, e := range replayed {
		verdict, err := w.Match(t.Context(), e, testHasher.Sum(e))
		if err != nil {
			t.Fatal(err)
		}
		if !verdict.Delivered {
			h.values = append(h.values, EncodeReopenings([]*Reopening{verdict.Reopening}, 1000)...)
			h.commit([]*Event{e}, 1)
		}
	}
}

func TestStoredNumberingAndReopeningAreStable(t *testing.T) {
	e := sampleEvent()
	e.Place = PolledPlace("public.outbox", &Origin{Renumbered: 7}, 5)
	got := hex.EncodeToString(EncodeReopenings([]*Reopening{{key: e.orderKey(), position: e.Position, polledToo: true}}, 1000)[0])
	if want := "52" + "164a6c48f270939e" + "0000000000000005" + "01"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWindowSkipsAroundLateRow(t *testing.T) {
	var h history
	all := polledEvents(0, 100)
	h.commit(slices.Concat(all[:90], all[91:]), 5)
	requireSent(t, h.window(t, 50), all[85:], all[90:91])
}

func TestWindowCountsIdenticalEvents(t *testing.T) {
	var h history
	first, second := polledEvents(0, 1), polledEvents(0, 1)
	h.commit(first, 1)
	requireSent(t, h.window(t, 10), slices.Concat(first, second), second)
}

func TestReplayBeyondWindowEndsEachKeyWithItsNewestEvent(t *testing.T) {
	all := polledEvents(0, 100)
	for name, prepare := range map[string]func(*history){
		"one table":            func(h *history) { h.commit(all, 5) },
		"receipts begin later": func(h *history) { h.commit(all[80:], 5) },
		"a table with lower positions begins the window": func(h *history) {
			h.commit(all[:80], 5)
			h.commit(polledFrom("small", 0, events(0, 5, "b")), 5)
			h.commit(all[80:], 5)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var h history
			prepare(&h)
			size := 25
			if name == "one table" {
				size = 20
			}
			requireSent(t, h.window(t, size), all[79:], sameKey(all[79:]))
		})
	}
}

func TestSuccessorCompletesRepair(t *testing.T) {
	var h history
	all := polledEvents(0, 100)
	h.commit(all[80:], 5)
	h.relay(t, 50, all[79:85])
	// It resumes before or after the missed event.
	requireSent(t, h.window(t, 50), all[79:], sameKey(all[87:]))
	requireSent(t, h.window(t, 50), all[85:], sameKey(all[87:]))

	h.relay(t, 50, all[85:])
	requireSent(t, h.window(t, 50), all[79:], nil)
}

func TestRepeatedSnapshotReopensOnlyItsTable(t *testing.T) {
	var h history
	own, others := polledEvents(0, 10), polledFrom("other", 0, events(0, 5, "b"))
	if o := h.window(t, 50).ReopenTable(own[0].Place); o != nil {
		t.Errorf("a first snapshot records %+v", o)
	}
	h.commit(own, 5)
	h.commit(others, 5)
	all := slices.Concat(own, others)

	w := h.window(t, 50)
	first, second := w.ReopenTable(own[0].Place), w.ReopenTable(own[0].Place)
	if second != nil {
		t.Error("each row of the snapshot records a reopening")
	}
	requireSent(t, w, all, own)

	h.values = append(h.values, EncodeReopenings([]*Reopening{first}, 1000)...)
	requireSent(t, h.window(t, 50), all, own) // the relay has died after the snapshot
	h.relay(t, 50, all)
	requireSent(t, h.window(t, 50), all, nil)
}

func TestEventThatTheStreamBypassedReopensItsKey(t *testing.T) {
	var h history
	streamed, all := events(0, 30, "a"), polledEvents(0, 30)
	h.commit(slices.Concat(streamed[:10], streamed[11:]), 5)
	requireSent(t, h.window(t, 50), all, all[10:11]) // it committed late
	for _, e := range all {
		e.Bypassed = true
	}
	requireSent(t, h.window(t, 50), all, sameKey(all[10:]))
}

func TestSharedPositionsReopenNoKey(t *testing.T) {
	var h history
	all := polledEvents(0, 30)
	h.commit(all[1:], 5)
	for _, e := range all {
		e.SharedUpTo = 30
	}
	requireSent(t, h.window(t, 50), all, all[:1])
}

func TestNewEventsOfARecoveryReopenNoOlderOnes(t *testing.T) {
	var h history
	all := polledEvents(0, 30)
	for _, e := range all {
		e.Bypassed = true
	}
	h.commit(events(0, 20, "a"), 5)
	h.relay(t, 50, all)
	requireSent(t, h.window(t, 50), all, nil)
}

func TestReceiptsEndWithTheirNumbering(t *testing.T) {
	streamed := events(0, 6, "a")
	earlierRelease := polledEvents(0, 6)
	for _, e := range earlierRelease {
		e.Row = unknownNumbering
	}
	for name, before := range map[string][]*Event{"streamed": streamed, "polled": polledEvents(0, 6), "earlier release": earlierRelease} {
		t.Run(name, func(t *testing.T) {
			var h history
			h.commit(before, 3)
			requireSent(t, h.window(t, 50), polledEvents(0, 6), nil)
			after := polledFrom("", 1000, streamed)
			requireSent(t, h.window(t, 50), after, after)
			h.commit(after[:4], 3)
			requireSent(t, h.window(t, 50), after, after[4:])
		})
	}
}

func TestSequenceReplaysAcrossPolledEvents(t *testing.T) {
	var h history
	all, polled := events(0, 92, "a"), polledEvents(30, 60)
	slices.Reverse(polled)
	h.commit(all[:30], 2)
	h.commit(polled, 1)
	requireSent(t, NewSequence(h.log(), testHasher), all[30:], all[30:]) // no stream has been here before
	requireSent(t, NewSequence(h.log(), testHasher), all[5:], all[60:])
	h.commit(all[60:90], 2)
	for _, start := range []int{0, 29, 30, 45, 60} {
		requireSent(t, NewSequence(h.log(), testHasher), all[start:], all[90:])
	}
}

// At a first start, the stream sends an event whose row was deleted, and must then repeat the polled successor.
func TestSequenceRepeatsAPolledEventThatAnOlderOneHasFollowed(t *testing.T) {
	var h history
	ofOneKey := sameKey(events(0, 5, "a"))
	deleted, successor := ofOneKey[:1], ofOneKey[1:]
	h.commit(polledFrom("", 0, successor), 1)
	h.commit(deleted, 1)
	requireSent(t, NewSequence(h.log(), testHasher), ofOneKey, successor)

	h.commit(successor, 1)
	requireSent(t, NewSequence(h.log(), testHasher), ofOneKey, nil)
}

func TestPolledRowsShareAReceiptOnlyWithinTheirTable(t *testing.T) {
	first := PolledPlace("orders", &Origin{}, 1)
	for table, want := range map[string]bool{"orders": true, "payments": false} {
		if got := first.SharesReceipt(PolledPlace(table, &Origin{}, 2)); got != want {
			t.Errorf("a row of orders shares a receipt with one of %s: %t, want %t", table, got, want)
		}
	}
}

func TestSequenceCountsIdenticalPolledEvents(t *testing.T) {
	var h history
	all, identical := events(0, 3, "a"), events(1, 2, "a")
	h.commit(all[:1], 1)
	h.commit(polledEvents(1, 2), 1)
	h.commit(all[2:], 1)
	requireSent(t, NewSequence(h.log(), testHasher), slices.Concat(all[:2], identical), identical)
}

func TestReceiptsOfAnEarlierTableOfTheSameNameSkipNothing(t *testing.T) {
	streamed := events(0, 3, "a") // one transaction
	commit := streamed[0].LSN
	for name, test := range map[string]struct {
		committed []*Event
		origin    Origin
		sent      int
	}{
		"streamed before the table began": {streamed, Origin{FirstLSN: commit + 1}, 3},
		"streamed when the table began":   {streamed, Origin{FirstLSN: commit}, 0},
		"polled from another table":       {polledEvents(0, 3), Origin{FirstOID: 7}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			var h history
			h.commit(test.committed, 3)
			replayed := polledEvents(0, 3)
			for _, e := range replayed {
				e.Origin, e.Place = test.origin, PolledPlace(e.Table, &test.origin, e.Position)
			}
			requireSent(t, h.window(t, 10), replayed, replayed[:test.sent])
		})
	}
}

func TestMissedEventReopensItsKeyOnlyIfItHasAnOrder(t *testing.T) {
	for name, test := range map[string]struct {
		key        []byte
		partition  int32
		sharedUpTo uint64
		sent       int
	}{
		"key":                  {key: []byte("k"), partition: router.ByKey, sent: 2},
		"explicit partition":   {partition: 3, sent: 2},
		"neither":              {partition: router.ByKey, sent: 1},
		"last shared position": {key: []byte("k"), partition: router.ByKey, sharedUpTo: 1, sent: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var h history
			all := polledEvents(0, 2)
			for _, e := range all {
				e.Record.Key, e.Record.Partition, e.SharedUpTo = test.key, test.partition, test.sharedUpTo
			}
			h.commit(all[1:], 1)
			requireSent(t, h.window(t, 10), all, all[:test.sent])
		})
	}
}

func TestEventThatChangedAtTheOldestReceiptReopensItsKey(t *testing.T) {
	var h history
	all := sameKey(polledEvents(0, 8))
	h.commit(all, 1)
	all[0].Record.Value = []byte("changed")
	requireSent(t, h.window(t, 10), all, all)
}

func TestAnotherMissedEventReopensItsKeyAgain(t *testing.T) {
	all := sameKey(polledEvents(0, 16))
	t.Run("in the same session", func(t *testing.T) {
		var h history
		h.commit([]*Event{all[1], all[3]}, 2)
		replayed := []*Event{all[2], all[0], all[1], all[3]}
		requireSent(t, h.window(t, 10), replayed, replayed)
	})
	t.Run("after a completed repair", func(t *testing.T) {
		var h history
		h.commit(all[2:], 1)
		h.relay(t, 10, []*Event{all[0], all[2], all[3]})
		requireSent(t, h.window(t, 10), all, all[1:])
	})
}

func TestReopeningsOfASessionAreBoundedByTheWindow(t *testing.T) {
	const size = 2
	var h history
	all := polledEvents(0, 6)
	h.commit(all[4:], 1)
	w := h.window(t, size)
	requireSent(t, w, all, all)
	if len(w.reopened) > size {
		t.Errorf("a window of %d events holds %d reopened keys", size, len(w.reopened))
	}
}
