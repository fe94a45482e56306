package pinnedsql

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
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

// ErrUnanswered describes a query that has outlasted Timeout.
var ErrUnanswered = fmt.Errorf("PostgreSQL has not responded to a query within %s: %w", Timeout, context.DeadlineExceeded)

type overdueKey struct{}

// onOverdue is called for a query that has outlasted Timeout, with a context that ends with the query.
type onOverdue func(query context.Context)

// UntilReplaceable is WithLongTimeout for work that has no stream beside it. A proxy can lose a connection without
// closing it, but a slow server is often full too, and would not accept a new one. So the context
// ends once a query has outlasted Timeout and the server has accepted another connection.
func UntilReplaceable(ctx context.Context, dial pgsession.Dialer) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(WithLongTimeout(ctx))
	giveUp := onOverdue(func(query context.Context) {
		if conn := dial.Repeatedly(query); conn != nil {
			pgsession.Close(conn) //nolint:errcheck // it has shown that the server has room
		}
		if query.Err() == nil {
			cancel(ErrUnanswered)
		}
	})
	return context.WithValue(ctx, overdueKey{}, giveUp), func() { cancel(nil) }
}

// watchOverdue applies UntilReplaceable to a query. stop must follow the end of the query's context.
func watchOverdue(query context.Context) (stop func()) {
	giveUp, watched := query.Value(overdueKey{}).(onOverdue)
	if !watched {
		return func() {}
	}
	ended := make(chan struct{})
	timer := time.AfterFunc(Timeout, func() {
		defer close(ended)
		giveUp(query)
	})
	return sync.OnceFunc(func() {
		if !timer.Stop() {
			<-ended
		}
	})
}
