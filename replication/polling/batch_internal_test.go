package polling

import (
	"strconv"
	"testing"
)

// read offers the batch as many rows as it requests, if there are that many. It returns how many it has dropped.
func (b *batch) read(t *testing.T, available, rowSize int) (dropped int) {
	t.Helper()
	b.reset(2, 0)
	sent := min(available, b.limit)
	for position := range sent {
		if err := b.add([][]byte{[]byte(strconv.Itoa(position + 1)), make([]byte, rowSize)}); err != nil {
			t.Fatal(err)
		}
	}
	return sent - b.rows()
}

func TestBacklogRequestsOnlyTheRowsThatFit(t *testing.T) {
	t.Parallel()
	const maxBytes = 2 << 20
	for _, rowSize := range []int{300, 1500, 3000, 100_000} {
		b := &batch{maxRows: 1000, limit: 1000, maxBytes: maxBytes}
		b.read(t, 1e6, rowSize) // the first read cannot know the size
		for range 10 {
			if dropped := b.read(t, 1e6, rowSize); dropped > 0 {
				t.Errorf("rows of %d B: %d were sent in vain", rowSize, dropped)
			}
		}
		if b.size < maxBytes*9/10 {
			t.Errorf("rows of %d B: a read has only %d B", rowSize, b.size)
		}
	}
}

// The next burst may have much larger rows.
func TestReadsShrinkAfterABacklog(t *testing.T) {
	t.Parallel()
	b := &batch{maxRows: 1000, limit: 1000, maxBytes: 2 << 20}
	for range 5 {
		b.read(t, 1e6, 10)
	}
	b.read(t, 500, 10)
	if got := b.nextLimit(); got != b.maxRows {
		t.Errorf("the next read requests %d rows, want %d", got, b.maxRows)
	}
}

// The server limits a grown read of large rows. Polling closes the gaps above a read that is not full.
func TestReadThatTheServerHasLimitedIsFull(t *testing.T) {
	t.Parallel()
	b := &batch{maxRows: 1000, limit: 1000, maxBytes: 2 << 20}
	b.read(t, 1e6, 10)
	b.read(t, b.maxRows, 10)
	if !b.grown() || !b.full() {
		t.Errorf("%d of %d requested rows count as all rows", b.rows(), b.limit)
	}
}
