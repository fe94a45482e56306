package cursor

import (
	"cmp"
	"slices"
	"sort"
	"strconv"
)

// Range is a run of positions, both ends included.
type Range struct{ Lo, Hi int64 }

// Len returns the number of positions in the range.
func (r Range) Len() int64 { return r.Hi - r.Lo + 1 }

// Ranges is a set of positions, as sorted ranges that neither overlap nor touch.
type Ranges []Range

// search returns the index of the first range that ends at or after position.
func (s Ranges) search(position int64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].Hi >= position })
}

// Contains reports whether position is in the set.
func (s Ranges) Contains(position int64) bool {
	i := s.search(position)
	return i < len(s) && s[i].Lo <= position
}

// Count returns the number of positions in the set.
func (s Ranges) Count() (n int64) {
	for _, r := range s {
		n += r.Len()
	}
	return n
}

// Max returns the highest position, or 0 for an empty set.
func (s Ranges) Max() int64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].Hi
}

// EndingAfter returns the ranges that have a position above the given one. They share memory with s.
func (s Ranges) EndingAfter(position int64) Ranges { return s[s.search(position+1):] }

// Within returns a copy of the part of the set from lo to hi.
func (s Ranges) Within(lo, hi int64) Ranges {
	first, end := s.search(lo), sort.Search(len(s), func(i int) bool { return s[i].Lo > hi })
	if lo > hi || first >= end {
		return nil
	}
	part := slices.Clone(s[first:end])
	part[0].Lo = max(part[0].Lo, lo)
	part[len(part)-1].Hi = min(part.Max(), hi)
	return part
}

// fewRanges is the number of ranges that Add inserts one by one.
const fewRanges = 16

// Add adds the positions of ranges, any of which may be empty.
func (s *Ranges) Add(ranges ...Range) {
	if len(ranges) > fewRanges {
		s.merge(ranges)
		return
	}
	for _, r := range ranges {
		if r.Len() <= 0 {
			continue
		}
		first := s.search(r.Lo - 1)
		end := first
		for ; end < len(*s) && (*s)[end].Lo-1 <= r.Hi; end++ {
			r = Range{min(r.Lo, (*s)[end].Lo), max(r.Hi, (*s)[end].Hi)}
		}
		*s = slices.Replace(*s, first, end, r)
	}
}

// merge is Add for many ranges. Each insertion moves the ranges above it, which would
// take quadratic time for the interleaved positions of concurrent batch jobs.
func (s *Ranges) merge(ranges []Range) {
	byStart := func(a, b Range) int { return cmp.Compare(a.Lo, b.Lo) }
	unchanged := s.search(slices.MinFunc(ranges, byStart).Lo - 1)
	*s = append(*s, ranges...)
	rest := (*s)[unchanged:]
	slices.SortFunc(rest, byStart)
	*s = (*s)[:unchanged]
	for _, r := range rest { // the set grows into rest, but never beyond the range that was just read
		s.Add(r)
	}
}

// RemoveAll removes the positions of another set, in one pass.
func (s *Ranges) RemoveAll(other Ranges) {
	if len(other) == 0 {
		return
	}
	first := s.search(other[0].Lo)
	affected := slices.Clone((*s)[first:])
	*s = (*s)[:first]
	for _, r := range affected {
		for _, removed := range other[other.search(r.Lo):] {
			if removed.Lo > r.Hi {
				break
			}
			s.Add(Range{r.Lo, removed.Lo - 1})
			r.Lo = removed.Hi + 1
		}
		s.Add(r)
	}
}

// Remove removes one position, if the set has it.
func (s *Ranges) Remove(position int64) {
	set, i := *s, s.search(position)
	if i == len(set) || position < set[i].Lo {
		return
	}
	switch r := set[i]; {
	case r.Len() == 1 && i < len(set)/2: // gaps fill from the front, so move the shorter side
		copy(set[1:], set[:i])
		*s = set[1:]
	case r.Len() == 1:
		*s = slices.Delete(set, i, i+1)
	case position == r.Lo:
		set[i].Lo++
	case position == r.Hi:
		set[i].Hi--
	default:
		set[i].Hi = position - 1
		*s = slices.Insert(set, i+1, Range{position + 1, r.Hi})
	}
}

// RemoveThrough removes every position up to and including last.
func (s *Ranges) RemoveThrough(last int64) {
	*s = s.EndingAfter(last)
	if len(*s) > 0 {
		(*s)[0].Lo = max((*s)[0].Lo, last+1)
	}
}

// Arrays formats the lower and upper bounds as two PostgreSQL arrays.
func (s Ranges) Arrays() (lo, hi []byte) {
	lo, hi = []byte{'{'}, []byte{'{'}
	for i, r := range s {
		if i > 0 {
			lo, hi = append(lo, ','), append(hi, ',')
		}
		lo, hi = strconv.AppendInt(lo, r.Lo, 10), strconv.AppendInt(hi, r.Hi, 10)
	}
	return append(lo, '}'), append(hi, '}')
}

// Multirange formats the set as a PostgreSQL int8multirange.
func (s Ranges) Multirange() []byte {
	text := []byte{'{'}
	for i, r := range s {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendInt(append(text, '['), r.Lo, 10)
		text = strconv.AppendInt(append(text, ','), r.Hi, 10)
		text = append(text, ']')
	}
	return append(text, '}')
}

// FromArrays is the inverse of Arrays.
func FromArrays(lo, hi []int64) (s Ranges) {
	for i := range min(len(lo), len(hi)) {
		s.Add(Range{lo[i], hi[i]})
	}
	return s
}

// Intersect returns the positions that are in both sets. It is fastest if other is the smaller.
func (s Ranges) Intersect(other Ranges) (both Ranges) {
	for _, r := range other {
		both.Add(s.Within(r.Lo, r.Hi)...)
	}
	return both
}
