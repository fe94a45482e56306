package queue

import "math/bits"

const (
	minBufferBytes = 64
	// classBits gives eight size classes per power of two, so a buffer is at most an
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
	victim  int // class that was evicted from last
}

func (p *pool) put(e *entry) {
	for len(p.classes) <= e.class {
		p.classes = append(p.classes, nil)
	}
	p.classes[e.class] = append(p.classes[e.class], e)
	p.bytes += e.cost
}

// get returns the most recently used entry of a class, or nil.
func (p *pool) get(class int) *entry {
	if class >= len(p.classes) || len(p.classes[class]) == 0 {
		return nil
	}
	free := p.classes[class]
	last := len(free) - 1
	e := free[last]
	free[last] = nil
	p.classes[class] = free[:last]
	p.bytes -= e.cost
	return e
}

// evict removes an entry, taking the classes in turn. The pool must not be empty.
func (p *pool) evict() *entry {
	for {
		p.victim = (p.victim + 1) % len(p.classes)
		if e := p.get(p.victim); e != nil {
			return e
		}
	}
}
