package cursor_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
)

const maxPosition = 60

type status int

const (
	unread status = iota
	gap
	skipped
	covered
)

// model is a Cursor that keeps the status of every position.
type model [maxPosition + 1]status

func (m *model) change(last int64, from, to status) {
	for n := int64(1); n <= last; n++ {
		if m[n] == from {
			m[n] = to
		}
	}
}

// randomStep applies the same random operation to both.
func randomStep(random *rand.Rand, c *cursor.Cursor, m *model) {
	switch at := random.Int64N(maxPosition) + 1; random.IntN(16) {
	case 0, 1:
		c.CloseGaps(at, maxPosition)
		m.change(at, gap, skipped)
	case 2:
		c.Advance(at)
		m.change(at, unread, gap)
	case 3:
		c.Rewind(at)
		clear(m[at+1:])
	case 4:
		c.Vacate(at)
		for n := int64(1); n <= at && m[n] >= skipped; n++ {
			m[n] = skipped
		}
	case 5:
		var runs []cursor.Range // unsorted; some overlap, and some are empty
		for range random.IntN(40) {
			lo := random.Int64N(at) + 1
			run := cursor.Range{Lo: lo, Hi: min(lo+random.Int64N(3)-1, at)}
			runs = append(runs, run)
			for n := run.Lo; n <= run.Hi; n++ {
				m.change(n, unread, gap)
				m[n] = covered
			}
		}
		var positions cursor.Ranges
		positions.Add(runs[:len(runs)/4]...)
		positions.Add(runs[len(runs)/4:]...)
		c.AddRows(positions)
	default:
		c.AddRow(at)
		m.change(at, unread, gap)
		m[at] = covered
	}
}

func TestCursorMatchesModel(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var c cursor.Cursor
		var m model
		for range 40 {
			randomStep(random, &c, &m)
			for n := int64(1); n <= maxPosition; n++ {
				if c.Covers(n) != (m[n] == covered) || c.Gaps.Contains(n) != (m[n] == gap) || c.Skipped.Contains(n) != (m[n] == skipped) {
					t.Fatalf("position %d should have status %d in %+v", n, m[n], c)
				}
			}
			for _, set := range []cursor.Ranges{c.Gaps, c.Skipped} {
				for i := 1; i < len(set); i++ {
					if set[i-1].Hi+1 >= set[i].Lo {
						t.Fatalf("ranges touch: %v", set)
					}
				}
			}
		}
	}
}

func TestSkippedKeepsFirstAndNewestRanges(t *testing.T) {
	t.Parallel()
	var c cursor.Cursor
	for position := int64(2); position <= 10; position += 2 {
		c.AddRow(position)
	}
	c.CloseGaps(10, 3)
	if want := (cursor.Ranges{{Lo: 1, Hi: 1}, {Lo: 7, Hi: 7}, {Lo: 9, Hi: 9}}); !slices.Equal(c.Skipped, want) {
		t.Errorf("skipped %v, want %v", c.Skipped, want)
	}
}
