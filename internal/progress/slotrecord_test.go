package progress

import (
	"math/rand/v2"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// slotHistory is a slot, its stored limit, and whether WAL that no relay has read was skipped.
type slotHistory struct {
	random    *rand.Rand
	server    dbstate.History
	end       pglogrepl.LSN
	confirmed pglogrepl.LSN
	read      pglogrepl.LSN // by a relay
	skipped   bool

	owner      string
	limit      pglogrepl.LSN
	replicated pglogrepl.LSN // the limit that a standby has
	replayEnd  pglogrepl.LSN
}

func (h *slotHistory) between(lo, hi pglogrepl.LSN) pglogrepl.LSN {
	return lo + pglogrepl.LSN(h.random.Uint64N(uint64(hi-lo)+1))
}

// stream raises the limit, and then confirms some of it. A crash can come at any point.
func (h *slotHistory) stream() {
	h.owner, h.limit, h.replayEnd = StreamOwner("relay on host 1", h.server), max(h.limit, h.confirmed), 0
	h.replicated = h.limit
	for range h.random.IntN(4) {
		h.end += h.between(0, 100)
		h.read = h.between(max(h.read, h.limit), h.end)
		h.limit = h.read
		h.confirmed = h.between(h.confirmed, h.limit)
		if h.random.IntN(2) == 0 {
			h.replicated = h.limit
		}
	}
}

// disturb does something while no relay runs.
func (h *slotHistory) disturb() {
	h.end += h.between(1, 100)
	switch h.random.IntN(5) {
	case 0: // another program advances, reads or recreates the slot
		h.confirmed = h.between(h.confirmed, h.end)
		h.skipped = h.confirmed > h.read
	case 1: // a failover, after which the slot may be ahead of the replicated limit
		h.server.Timeline++
		h.limit, h.replayEnd = h.replicated, h.end
		if h.random.IntN(2) == 0 { // a slot manager creates the slot after the promotion
			h.end += h.between(1, 100)
			h.confirmed, h.skipped = h.end, true
		}
	case 2: // a restore into a new server, whose positions are unrelated
		h.server = dbstate.History{SystemID: h.server.SystemID + "0", Timeline: 1}
		h.confirmed, h.skipped = h.between(1, h.end), true
	}
}

func TestSlotRecordRevealsExactlyTheSkippedWAL(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2000) {
		h := &slotHistory{random: rand.New(rand.NewPCG(seed, 0)), server: dbstate.History{SystemID: "7", Timeline: 1}, end: 10, confirmed: 10, read: 10, limit: 10}
		for round := 0; round < 20 && !h.skipped; round++ {
			h.stream()
			h.disturb()
			record := SlotRecord{Limit: h.limit, history: parseHistory(h.owner), replayEnd: h.replayEnd}
			if got := record.Exceeded(h.confirmed, h.server); got != h.skipped || !KeepsLimit(h.owner) {
				t.Fatalf("seed %d, round %d: Exceeded is %t for %+v", seed, round, got, h)
			}
			if (SlotRecord{}).Exceeded(h.confirmed, h.server) {
				t.Fatalf("seed %d: a slot without a record counts as replaced", seed)
			}
		}
	}
}
