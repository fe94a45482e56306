package queue

import "math/bits"

const (
	minBufferBytes = 64
	// classBits gives eight size classes per power of two, so a new buffer is at most an
	// eighth larger than its record.
	classBits = 3
)

// sizeClass returns the class and the capacity of the buffer for size bytes.
func sizeClass(size int) (class, capacity int) {
	last := max(size, minBufferBytes) - 1
	shift := bits.Len(uint(last)) - classBits - 1
	steps := last>>shift + 1
	return shift<<classBits + steps, steps << shift
}

// pool keeps unused entries by size class. Only the Writer uses it.
type pool struct {
	classes [][]*entry
	bytes   int // total cost of the entries
}

func (p *pool) put(e *entry) {
	for len(p.classes) <= e.class {
		p.classes = append(p.classes, nil)
	}
	p.classes[e.class] = append(p.classes[e.class], e)
	p.bytes += e.cost
}

// pop removes the most recently used entry of a class that is not empty.
func (p *pool) pop(class int) *entry {
	free := p.classes[class]
	last := len(free) - 1
	e := free[last]
	free[last] = nil
	p.classes[class] = free[:last]
	p.bytes -= e.cost
	return e
}

// getAtLeast returns an entry of the class or, to save an allocation, one that is less
// than twice as large and has at most maxCapacity. It returns nil if there is none.
func (p *pool) getAtLeast(class, maxCapacity int) *entry {
	for c := class; c < min(class+1<<classBits, len(p.classes)); c++ {
		if free := p.classes[c]; len(free) > 0 && cap(free[len(free)-1].buffer) <= maxCapacity {
			return p.pop(c)
		}
	}
	return nil
}

// evict removes an entry of the class that holds the most memory. The pool must not be empty.
func (p *pool) evict() *entry {
	victim, most := 0, 0
	for class, free := range p.classes {
		if len(free) > 0 && len(free)*free[0].cost > most {
			victim, most = class, len(free)*free[0].cost
		}
	}
	return p.pop(victim)
}
