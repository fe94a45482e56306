package verify

import (
	"iter"
	"math/bits"
	"slices"
)

// event is what an audit keeps of a row: 56 bytes without pointers.
type event struct {
	id      uint64 // hash of the id header
	key     uint64 // hash of topic and key
	rank    int64
	content uint32 // hash of key, value and headers
	txn     uint32
	created uint32
	target  uint32 // index into audit.targets
	arrival uint32 // orders the events by their first record that -resend did not write; 0 without one

	lastRecord uint32 // orders the events by their last record
	deadLetter uint32 // hash of the dead letter that it would have

	found        bool // a record has its id
	equal        bool // and one such record has its content
	deadLettered bool
	resentLast   bool // -resend wrote its last record
}

// chunk is a bounded run of rows with an open-addressing index by id. A Go map would double its size.
type chunk struct {
	events   []event
	slots    []uint32 // index into events plus one; 0 is free
	arrivals uint32
	records  uint32 // that belong to an event
	// otherKeys is a bit set of the keys of records that are not an original delivery of these events.
	// A false positive only turns a missing event into an undecidable one.
	otherKeys []uint64
}

func newChunk(rows int) chunk {
	const keySetWords = 1 << 20
	return chunk{
		events:    make([]event, 0, rows),
		slots:     make([]uint32, 1<<bits.Len(uint(rows+rows/2))),
		otherKeys: make([]uint64, keySetWords),
	}
}

func (c *chunk) full() bool { return len(c.events) == cap(c.events) }

func (c *chunk) reset() {
	c.events, c.arrivals, c.records = c.events[:0], 0, 0
	clear(c.slots)
	clear(c.otherKeys)
}

func (c *chunk) add(e event) {
	mask := uint64(len(c.slots) - 1)
	slot := e.id & mask
	for c.slots[slot] != 0 {
		slot = (slot + 1) & mask
	}
	c.events = append(c.events, e)
	c.slots[slot] = uint32(len(c.events))
}

// withID yields the indexes of the events with an id. Different topics may share one.
func (c *chunk) withID(id uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		mask := uint64(len(c.slots) - 1)
		for slot := id & mask; c.slots[slot] != 0; slot = (slot + 1) & mask {
			if i := int(c.slots[slot] - 1); c.events[i].id == id && !yield(i) {
				return
			}
		}
	}
}

func (c *chunk) hasAbsent() bool {
	return slices.ContainsFunc(c.events, func(e event) bool { return !e.found })
}

func (c *chunk) addOtherKey(key uint64) {
	c.otherKeys[key/64%uint64(len(c.otherKeys))] |= 1 << (key % 64)
}

func (c *chunk) hasOtherKey(key uint64) bool {
	return c.otherKeys[key/64%uint64(len(c.otherKeys))]&(1<<(key%64)) != 0
}
