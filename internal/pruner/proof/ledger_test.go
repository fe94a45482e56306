package proof_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
)

var start = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

// evidence shows slot a, with a stamp and a publication.
func evidence(stamp, ground string) *proof.Evidence {
	return &proof.Evidence{System: "s", Table: 1, At: start, Grounds: map[string]string{"a": ground},
		Slots: map[string]proof.Sighting{"a": {System: "s", Timeline: "1", Flushed: 100, Restart: 500, Stamp: stamp}}}
}

// round makes a mark with the same evidence before and after.
func round(t *testing.T, l *proof.Ledger, e *proof.Evidence, fresh, horizon proof.XID) (broken []string) {
	t.Helper()
	broken = l.Begin(e, fresh)
	if late := l.Finish(e.Slots, horizon, start, 0); late != nil {
		t.Fatalf("finish: slots %v are not those of the beginning", late)
	}
	return broken
}

func TestRangesGrowAndEnd(t *testing.T) {
	t.Parallel()
	l := &proof.Ledger{}
	for _, step := range []struct {
		name           string
		e              *proof.Evidence
		fresh, horizon proof.XID
		broken         bool
		want           []proof.Range
	}{
		{"first sight", evidence("x", "p"), 10, 12, false, []proof.Range{{From: 11, To: 12, Since: start}}},
		{"the same", evidence("x", "p"), 20, 21, false, []proof.Range{{From: 11, To: 21, Since: start}}},
		{"a horizon held back", evidence("x", "p"), 30, 15, false, []proof.Range{{From: 11, To: 21, Since: start}}},
		{"a new slot", evidence("y", "p"), 40, 41, true, []proof.Range{{From: 11, To: 21, Since: start}, {From: 41, To: 41, Since: start}}},
		{"a new publication, the empty range goes", evidence("y", "q"), 50, 55, true, []proof.Range{{From: 11, To: 21, Since: start}, {From: 51, To: 55, Since: start}}},
	} {
		if broken := round(t, l, step.e, step.fresh, step.horizon); (broken != nil) != step.broken {
			t.Errorf("%s: broken %v", step.name, broken)
		}
		if diff := cmp.Diff(step.want, l.Slots["a"].Ranges); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step.name, diff)
		}
	}
}

// What was known of another table or server is worth nothing here, nor what was not looked at for 2^30 transactions, or has newer
// numbers than the server.
func TestLedgerStartsAnew(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		e     proof.Evidence
		fresh proof.XID
	}{
		{"another table", proof.Evidence{System: "s", Table: 2}, 30},
		{"another server", proof.Evidence{System: "x", Table: 1}, 30},
		{"long ago", proof.Evidence{System: "s", Table: 1}, 10 + 1<<30 + 1},
		{"the future", proof.Evidence{System: "s", Table: 1}, 9},
	} {
		l, e := &proof.Ledger{}, evidence("x", "p")
		round(t, l, e, 10, 20)
		tt.e.Slots, tt.e.Grounds, tt.e.At = e.Slots, e.Grounds, start
		l.Begin(&tt.e, tt.fresh)
		if diff := cmp.Diff([]proof.Range{{From: tt.fresh + 1, To: tt.fresh + 1, Since: start}}, l.Slots["a"].Ranges); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestMarks(t *testing.T) {
	t.Parallel()
	l := &proof.Ledger{}
	l.Begin(evidence("x", "p"), 1)
	for i := range 100 {
		l.Finish(evidence("x", "p").Slots, proof.XID(10+i), start.Add(time.Duration(i)*time.Minute), 10*time.Minute)
	}
	if n := len(l.Marks); n > 12 {
		t.Errorf("%d marks, want one in about ten minutes of a hundred", n)
	}
	for _, tt := range []struct { // each drops the marks before
		at       time.Duration
		low, top proof.XID
	}{{-time.Second, 0, 0}, {0, 10, 10}, {50 * time.Minute, 50, 60}, {30 * time.Minute, 0, 0}, {99 * time.Minute, 109, 109}} {
		if to := l.EndedBefore(start.Add(tt.at)); to < tt.low || to > tt.top {
			t.Errorf("after %s everything below %d had ended, want %d to %d", tt.at, to, tt.low, tt.top)
		}
	}
	l.Finish(evidence("x", "p").Slots, 500, start.Add(20*time.Minute), 0) // the clock was set back
	if to := l.EndedBefore(start.Add(time.Hour)); to != 500 {
		t.Errorf("after the clock was set back: %d", to)
	}
}

func TestProofContinuesAtHighTransactionIDs(t *testing.T) {
	t.Parallel()
	for _, first := range []proof.XID{1 << 30, 1<<32 - 5, 5 << 32} {
		var l proof.Ledger
		round(t, &l, evidence("x", "p"), first, first+1)
		round(t, &l, evidence("x", "p"), first+10, first+11)
		if diff := cmp.Diff([]proof.Range{{From: first + 1, To: first + 11, Since: start}}, l.Slots["a"].Ranges); diff != "" {
			t.Errorf("from transaction %d (-want +got):\n%s", first, diff)
		}
	}
}

// The pruner advises -assume.relayed.before with the time of Since. The passes are at the transactions 10, 20 and 30.
func TestAdvisedAssumptionCoversTheUnprovenRowsAndNoLaterOnes(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		afterFirstPass func(*proof.Evidence)
		want           proof.XID
	}{
		"no change":                {func(*proof.Evidence) {}, 11},
		"changed publication":      {func(e *proof.Evidence) { e.Grounds["a"] = "other" }, 21},
		"attached partition":       {func(e *proof.Evidence) { e.Leaves = map[uint32]proof.Leaf{2: {}} }, 21},
		"unverifiable publication": {func(e *proof.Evidence) { e.Unverifiable = map[string]bool{"a": true} }, 31},
	} {
		var l proof.Ledger
		e := evidence("x", "p")
		for _, fresh := range []proof.XID{10, 20, 30} {
			e.At = e.At.Add(time.Hour)
			l.Begin(e, fresh)
			l.Finish(e.Slots, fresh+1, e.At.Add(time.Second), 0)
			test.afterFirstPass(e)
		}
		if got := l.BegunBefore(l.Since()); got != test.want {
			t.Errorf("%s: the assumption covers the transactions below %d, want %d", name, got, test.want)
		}
		if got := l.BegunBefore(start); got != 0 {
			t.Errorf("%s: a time before the first pass covers the transactions below %d", name, got)
		}
	}
}

func TestAdviceNeedsNoMarkIfTheRelayHasNeverCaughtUp(t *testing.T) {
	t.Parallel()
	var l proof.Ledger
	e := evidence("x", "p")
	e.Unverifiable = map[string]bool{"a": true}
	l.Begin(e, 10)
	if got := l.Since(); !got.Equal(start) {
		t.Errorf("the advised time is %v, want that of the first pass", got)
	}
}
