package javaregex

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// runeSet is a sorted list of disjoint ranges.
type runeSet []runeRange

// runeRange includes both bounds.
type runeRange struct{ low, high rune }

func fromTables(tables ...*unicode.RangeTable) runeSet {
	var ranges runeSet
	add := func(low, high, stride rune) {
		if stride == 1 {
			ranges = append(ranges, runeRange{low, high})
			return
		}
		for r := low; r <= high; r += stride {
			ranges = append(ranges, runeRange{r, r})
		}
	}
	for _, table := range tables {
		for _, r := range table.R16 {
			add(rune(r.Lo), rune(r.Hi), rune(r.Stride))
		}
		for _, r := range table.R32 {
			add(rune(r.Lo), rune(r.Hi), rune(r.Stride))
		}
	}
	return ranges.union(nil)
}

// union also accepts unsorted and overlapping ranges.
func (s runeSet) union(other runeSet) (merged runeSet) {
	all := slices.Concat(s, other)
	slices.SortFunc(all, func(a, b runeRange) int { return cmp.Compare(a.low, b.low) })
	for _, r := range all {
		if last := len(merged) - 1; last >= 0 && r.low <= merged[last].high+1 {
			merged[last].high = max(merged[last].high, r.high)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

func (s runeSet) complement() (gaps runeSet) {
	var next rune
	for _, r := range s {
		if r.low > next {
			gaps = append(gaps, runeRange{next, r.low - 1})
		}
		next = r.high + 1
	}
	if next <= unicode.MaxRune {
		gaps = append(gaps, runeRange{next, unicode.MaxRune})
	}
	return gaps
}

func (s runeSet) intersect(other runeSet) runeSet {
	return s.complement().union(other.complement()).complement()
}

// foldCase adds the other cases of each letter.
func (s runeSet) foldCase() runeSet {
	lastCased := rune(unicode.CaseRanges[len(unicode.CaseRanges)-1].Hi)
	var variants runeSet
	for _, r := range s {
		for letter := r.low; letter <= min(r.high, lastCased); letter++ {
			for other := unicode.SimpleFold(letter); other != letter; other = unicode.SimpleFold(other) {
				variants = append(variants, runeRange{other, other})
			}
		}
	}
	return s.union(variants)
}

// The characters on either side of the UTF-16 surrogates.
const (
	beforeSurrogates = '\uD7FF'
	afterSurrogates  = '\uE000'
)

// String returns the set as a character class that both engines accept.
func (s runeSet) String() string {
	if len(s) == 0 {
		return `[^\s\S]`
	}
	var class strings.Builder
	for _, r := range s {
		class.WriteString(escapeRune(r.low))
		// regexp2 reads a class with one gap as a negated class, which it does not merge with other alternatives, so
		// (\w|[^.])+ would take exponential time. The surrogates, which no text contains, make a second gap.
		everything := r.low == 0 && r.high == unicode.MaxRune
		if r.low < beforeSurrogates && r.high > afterSurrogates && !everything {
			class.WriteString("-" + escapeRune(beforeSurrogates) + escapeRune(afterSurrogates))
		}
		if r.high > r.low {
			class.WriteString("-" + escapeRune(r.high))
		}
	}
	return "[" + class.String() + "]"
}

func escapeRune(r rune) string { return fmt.Sprintf(`\x{%X}`, r) }
