package prune

import (
	"testing"
	"time"
)

func TestStrideShrinksAfterASlowTransaction(t *testing.T) {
	t.Parallel()
	for took, want := range map[time.Duration]int{quickBatch: 8, 2 * quickBatch: 8, 3 * quickBatch: 4} {
		s := stride{steps: 8, most: maxStride, quick: quickBatch}
		if s.adapt(8, took); s.steps != want {
			t.Errorf("%d steps after %v, want %d", s.steps, took, want)
		}
	}
}

// The pages between two steps have no expired rows, and need not be read.
func TestStrideJoinsOnlyConsecutiveSteps(t *testing.T) {
	t.Parallel()
	s := stride{steps: 4}
	if got := s.take([]int{64, 96, 160, 192}, 32); got != 2 {
		t.Errorf("took %d steps, want 2", got)
	}
}
