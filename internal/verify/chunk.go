package verify

import (
	"cmp"
	"iter"
	"math/bits"
	"slices"
	"sort"
)

// event is what an audit keeps of a row: 96 bytes, without pointers and without anything of its payload but hashes.
type event struct {
	id         uint64 // hash of the id header
	key        uint64 // hash of topic and key
	rank       int64
	row        uint32 // its index in scan order
	content    content
	lossy      uint32 // the sum of the content of Row.Lossy; 0 without one
	txn        uint32
	created    uint32
	target     uint32 // index into audit.targets
	deadLetter deadLetterForms
	sighting
}

// sighting is what the records that were read say about an event.
type sighting struct {
	arrival    uint64 // the number of its first record that -resend did not write; 0 without one
	lastRecord uint64 // the number of its last record
	arrivedIn  uint32 // the partition of that first record, as an index into audit.targets

	match        match // the best of its records
	deadLettered bool
	corrected    bool // a dead letter with other content has its id, which no other table can have
	listed       bool // its row has an OpenAt; no record changes that
}

func (s *sighting) forget() { *s = sighting{listed: s.listed} }

// found reports that a record has the event's id.
func (s *sighting) found() bool { return s.match != noRecord }

func (s *sighting) deliveredByRelay() bool { return s.arrival != 0 && s.match.delivered() }

// eventOrder is an order in which an audit visits its events.
type eventOrder int

const (
	unsorted  eventOrder = iota
	byKey                // and within a key, from the oldest event to the newest
	byArrival            // which is offset order within a partition
)

func (o eventOrder) less(a, b *event) bool {
	switch {
	case o == byArrival:
		return a.arrival < b.arrival
	case a.key != b.key:
		return a.key < b.key
	}
	return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.arrival, b.arrival)) < 0
}

// chunk holds events in memory, with an open-addressing index by id. A Go map would double its size.
type chunk struct {
	events []event
	slots  []uint32 // index into events plus one; 0 is free. It is empty while the index is out of date.
}

func (c *chunk) reset() { c.events, c.slots = c.events[:0], c.slots[:0] }

func (c *chunk) add(e event) {
	c.events = append(c.events, e)
	if 3*len(c.events) > 2*len(c.slots) {
		c.reindex()
		return
	}
	c.index(len(c.events) - 1)
}

func (c *chunk) reindex() {
	size := 1 << bits.Len(uint(len(c.events)+len(c.events)/2))
	c.slots = slices.Grow(c.slots[:0], size)[:size]
	clear(c.slots)
	for i := range c.events {
		c.index(i)
	}
}

func (c *chunk) index(i int) {
	mask := uint64(len(c.slots) - 1)
	slot := c.events[i].id & mask
	for c.slots[slot] != 0 {
		slot = (slot + 1) & mask
	}
	c.slots[slot] = uint32(i + 1)
}

// withID yields the events with an id. Different topics may share one.
func (c *chunk) withID(id uint64) iter.Seq[*event] {
	return func(yield func(*event) bool) {
		if len(c.slots) == 0 {
			c.reindex()
		}
		mask := uint64(len(c.slots) - 1)
		for slot := id & mask; c.slots[slot] != 0; slot = (slot + 1) & mask {
			if e := &c.events[c.slots[slot]-1]; e.id == id && !yield(e) {
				return
			}
		}
	}
}

func (c *chunk) sort(order eventOrder) {
	sort.Sort(eventSorter{events: c.events, order: order})
	c.slots = c.slots[:0]
}

// eventSorter compares events in place. slices.SortFunc would copy both for each comparison.
type eventSorter struct {
	events []event
	order  eventOrder
}

func (s eventSorter) Len() int           { return len(s.events) }
func (s eventSorter) Less(i, j int) bool { return s.order.less(&s.events[i], &s.events[j]) }
func (s eventSorter) Swap(i, j int)      { s.events[i], s.events[j] = s.events[j], s.events[i] }

// cursor returns the next event, which is valid until the next call, or nil after the last one.
type cursor func() *event

func (c *chunk) cursor() cursor {
	next := 0
	return func() *event {
		if next == len(c.events) {
			return nil
		}
		next++
		return &c.events[next-1]
	}
}

// keySet is a set of key hashes that has false positives, but a fixed size.
type keySet []uint64

func (s *keySet) add(key uint64) {
	const words = 1 << 20
	if *s == nil {
		*s = make(keySet, words)
	}
	(*s)[key/64%words] |= 1 << (key % 64)
}

func (s keySet) has(key uint64) bool {
	return s != nil && s[key/64%uint64(len(s))]&(1<<(key%64)) != 0
}
