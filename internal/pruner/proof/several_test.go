package proof_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/pruner/proof"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// twoSlots returns evidence of the slots a and b, in which the named ones have been recreated.
func twoSlots(recreated ...string) *proof.Evidence {
	e := evidence("x", "p")
	e.Slots["b"], e.Grounds["b"] = e.Slots["a"], e.Grounds["a"]
	for _, name := range recreated {
		e.Slots[name] = evidence("y", "p").Slots["a"]
	}
	return e
}

func TestPassConfirmsNothingIfEitherSlotIsRecreated(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a", "b"} {
		var l proof.Ledger
		l.Begin(twoSlots(), 10)
		if broken := l.Finish(twoSlots(name).Slots, 20, start, 0); !slices.Equal(broken, []string{name}) || l.Confirmed() != 0 {
			t.Errorf("slot %s: the transactions below %d are confirmed, and the slots %v are reported", name, l.Confirmed(), broken)
		}
	}
}

// The passes are at the transactions 10, 20, 30 and 40. Only its own positions can bridge a relay's interruption from 21 to 30.
func TestEachRelayNeedsItsOwnProof(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	table := relation(t, conn, "outbox")
	const bridged, interrupted = "{[11,41)}", "{[11,21),[31,41)}"
	for _, tt := range []struct{ recreated, positioned, want string }{
		{"a", "a", bridged},
		{"a", "b", interrupted},
		{"b", "a", interrupted},
		{"b", "b", bridged},
	} {
		h := &history{t: t, conn: conn, table: table, seen: twoSlots()}
		h.row.Positioned = map[string]string{tt.positioned: "n > 0"}
		h.setLeaf(proof.Leaf{})
		h.pass(10)
		h.pass(20)
		h.seen.Slots = twoSlots(tt.recreated).Slots
		h.pass(30)
		h.pass(40)
		if got := h.proven(); got != tt.want {
			t.Errorf("%+v: the rows %s are proven", tt, got)
		}
	}
}

func TestRewriteOfEitherPartitionVoidsOnlyItsOwnProof(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	a, b := relation(t, conn, "a"), relation(t, conn, "b")
	for rewritten, untouched := range map[uint32]uint32{a: b, b: a} {
		h := &history{t: t, conn: conn}
		h.Ledger = proof.Ledger{
			Slots:  map[string]*proof.Slot{"relay": {Ranges: []proof.Range{{From: 10, To: 40}}}},
			Leaves: map[uint32]proof.Leaf{untouched: {Node: untouched}, rewritten: {Node: rewritten, Rewritten: true, From: 30}},
			Newest: 50,
		}
		for partition, want := range map[uint32]string{untouched: "{[10,40)}", rewritten: "{[30,40)}"} {
			h.table = partition
			if got := h.proven(); got != want {
				t.Errorf("after a rewrite of %d, the rows %s of %d are proven, want %s", rewritten, got, partition, want)
			}
		}
	}
}
