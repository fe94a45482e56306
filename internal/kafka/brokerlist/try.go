package brokerlist

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// ConnectHeadStart is how long a client that needs one connection tries only its first address.
const ConnectHeadStart = 250 * time.Millisecond

// retryInterval separates the attempts at an address that has failed while another is pending.
const retryInterval = time.Second

// TryAny calls try for the first address and, when that has failed or its head start has passed, for all others at
// once. A broker that is frozen, or whose packets are dropped, takes a whole timeout, and so must not be waited for.
// For the same reason, an address that fails is retried until every address has failed once.
//
// The first success cancels the other calls. TryAny returns when all have ended; without a success, with the last
// error of each address.
func TryAny(ctx context.Context, addrs []string, headStart time.Duration, try func(ctx context.Context, addr string) error) (failed []error, ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	alone, endHeadStart := context.WithTimeout(ctx, headStart)
	defer endHeadStart()
	failed = make([]error, len(addrs))
	var firstAttempts, workers sync.WaitGroup
	var reached atomic.Bool
	attempt := func(addr string) error {
		err := try(ctx, addr)
		if err == nil {
			reached.Store(true)
			cancel()
		}
		return err
	}
	for i, addr := range addrs {
		firstAttempts.Add(1)
		workers.Go(func() {
			failed[i] = attempt(addr)
			endHeadStart()
			firstAttempts.Done()
			for ctx.Err() == nil && backoff.Sleep(ctx, retryInterval) == nil {
				if err := attempt(addr); ctx.Err() == nil { // a canceled retry says nothing about the address
					failed[i] = err
				}
			}
		})
		if <-alone.Done(); ctx.Err() != nil {
			break
		}
	}
	firstAttempts.Wait()
	cancel()
	workers.Wait()
	if reached.Load() {
		return nil, true
	}
	return slices.DeleteFunc(failed, func(err error) bool { return err == nil }), false
}
