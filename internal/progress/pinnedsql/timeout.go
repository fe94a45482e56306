package pinnedsql

import (
	"context"
	"time"
)

type longTimeoutKey struct{}

// WithLongTimeout replaces Timeout with commitTimeout for the statements that use the context. It is for work beside a
// stream, which notices a dead server itself. A timeout closes the connection, and so would end a healthy stream.
func WithLongTimeout(ctx context.Context) context.Context {
	return context.WithValue(ctx, longTimeoutKey{}, true)
}

func timeoutOf(ctx context.Context) time.Duration {
	if ctx.Value(longTimeoutKey{}) != nil {
		return commitTimeout
	}
	return Timeout
}
