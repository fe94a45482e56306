// Package background runs a task beside its caller, who stops it and waits for it.
package background

import (
	"context"
	"sync"
)

// Start runs task in a goroutine. The returned function cancels it and waits.
func Start(ctx context.Context, task func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { task(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}
