package backoff_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

func TestDelayDoublesUpToMax(t *testing.T) {
	policy := backoff.Policy{Initial: time.Second, Max: 5 * time.Second}
	for attempt, seconds := range map[int]int{0: 1, 1: 1, 2: 2, 3: 4, 4: 5, 64: 5, math.MaxInt: 5} {
		if got, want := policy.Delay(attempt), time.Duration(seconds)*time.Second; got != want {
			t.Errorf("Delay(%d) = %v, want %v", attempt, got, want)
		}
	}
}

func TestJitterSpreadsWithinBounds(t *testing.T) {
	policy := backoff.Policy{Initial: time.Second, Max: math.MaxInt64, Jitter: 0.2}
	shortest, longest := time.Second, time.Second
	for range 1000 {
		delay := policy.Delay(1)
		shortest, longest = min(shortest, delay), max(longest, delay)
		if got := policy.Delay(100); got <= 0 {
			t.Fatalf("Delay(100) overflowed to %v", got)
		}
	}
	if shortest < 800*time.Millisecond || shortest == time.Second || longest == time.Second || longest > 1200*time.Millisecond {
		t.Errorf("delays range from %v to %v, want up to 20%% on both sides of 1s", shortest, longest)
	}
}

func TestWaitReturnsCancellationCause(t *testing.T) {
	cause := errors.New("shutdown")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	if err := (backoff.Policy{Initial: time.Hour, Max: time.Hour}).Wait(ctx, 1); !errors.Is(err, cause) {
		t.Errorf("Wait = %v, want %v", err, cause)
	}
}
