// Package backoff computes exponential retry delays.
package backoff

import (
	"context"
	"math"
	"math/rand/v2"
	"time"
)

// Policy describes a delay that doubles with each failed attempt. It holds no
// state: the caller counts the attempts.
type Policy struct {
	Initial time.Duration // delay after the first attempt
	Max     time.Duration // upper bound, before jitter
	Jitter  float64       // random deviation in either direction, as a fraction from 0 to 1
}

// Delay returns how long to wait after the given attempt, counted from 1.
func (p Policy) Delay(attempt int) time.Duration {
	delay := p.Max
	if doublings := max(attempt-1, 0); p.Initial <= p.Max>>doublings {
		delay = p.Initial << doublings
	}
	deviation := time.Duration(float64(delay) * p.Jitter * (2*rand.Float64() - 1))
	return delay + min(deviation, math.MaxInt64-delay)
}

// Wait sleeps for Delay(attempt). It returns the cause of ctx if ctx ends first.
func (p Policy) Wait(ctx context.Context, attempt int) error {
	return Sleep(ctx, p.Delay(attempt))
}

// Sleep waits for delay. It returns the cause of ctx if ctx ends first.
func Sleep(ctx context.Context, delay time.Duration) error {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return context.Cause(ctx)
}
