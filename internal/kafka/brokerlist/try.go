package brokerlist

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// ConnectHeadStart is how long a client that needs one connection tries only its first address.
const ConnectHeadStart = 250 * time.Millisecond

// TryAny calls try for the first address and, when that has failed or its head start has passed, for all others at
// once. A broker that is frozen, or whose packets are dropped, takes a whole timeout, and so must not be waited for.
// The first success cancels the other calls. TryAny returns when all have ended; without a success, with their errors.
func TryAny(ctx context.Context, addrs []string, headStart time.Duration, try func(ctx context.Context, addr string) error) (failed []error, ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	alone, endHeadStart := context.WithTimeout(ctx, headStart)
	defer endHeadStart()
	failed = make([]error, len(addrs))
	var attempts sync.WaitGroup
	var reached atomic.Bool
	for i, addr := range addrs {
		attempts.Go(func() {
			if failed[i] = try(ctx, addr); failed[i] == nil {
				reached.Store(true)
				cancel()
			}
			endHeadStart()
		})
		if <-alone.Done(); ctx.Err() != nil {
			break
		}
	}
	attempts.Wait()
	if reached.Load() {
		return nil, true
	}
	return slices.DeleteFunc(failed, func(err error) bool { return err == nil }), false
}
