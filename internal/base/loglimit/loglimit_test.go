package loglimit_test

import (
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
)

func TestAllowsOneLinePerInterval(t *testing.T) {
	var limiter loglimit.Limiter
	start := time.Now()
	for _, step := range []struct {
		after time.Duration
		want  bool
	}{{0, true}, {0, false}, {loglimit.Interval - 1, false}, {loglimit.Interval, true}, {loglimit.Interval + 1, false}} {
		if got := limiter.Allow(start.Add(step.after)); got != step.want {
			t.Errorf("Allow after %v = %v, want %v", step.after, got, step.want)
		}
	}
	limiter.Reset()
	if !limiter.Allow(start.Add(loglimit.Interval + 2)) {
		t.Error("the first line after Reset was suppressed")
	}
}
