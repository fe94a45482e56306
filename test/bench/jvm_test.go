package main

import (
	"testing"
	"time"
)

func TestWarmUpOutlastsTheCompilation(t *testing.T) {
	t.Parallel()
	costs := []time.Duration{187, 83, 78, 84, 80, 40, 30, 31, 29, 33, 30}
	for steps := range len(costs) + 1 {
		if got, want := stoppedFalling(costs[:steps]), steps == len(costs); got != want {
			t.Errorf("warm after %v: %t, want %t", costs[:steps], got, want)
		}
	}
}
