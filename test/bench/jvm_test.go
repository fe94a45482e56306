package main

import (
	"testing"
	"time"
)

func TestWarmUpOutlastsAnExpensiveStep(t *testing.T) {
	t.Parallel()
	costs := []time.Duration{200, 90, 95, 40, 30, 31, 29}
	for steps := range len(costs) + 1 {
		if got, want := stoppedFalling(costs[:steps]), steps == len(costs); got != want {
			t.Errorf("warm after %v: %t, want %t", costs[:steps], got, want)
		}
	}
}
