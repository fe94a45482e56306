package visibility

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// StallObserver receives the results of Stalled. It travels in a context, because the watcher
// that owns the connection has a public API, and stalls are not part of it.
type StallObserver func(stall, err error)

type stallObserverKey struct{}

// WithStallObserver returns a context in which ObserveStalls reports to observe.
func WithStallObserver(ctx context.Context, observe StallObserver) context.Context {
	return context.WithValue(ctx, stallObserverKey{}, observe)
}

// ObserveStalls runs Stalled for the context's observer. Without one, it does nothing.
func ObserveStalls(ctx context.Context, conn *pgx.Conn) {
	if observe, ok := ctx.Value(stallObserverKey{}).(StallObserver); ok {
		observe(Stalled(ctx, conn))
	}
}
