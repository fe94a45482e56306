package pgsession

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// replaceAfter is how long a query may go unanswered before another connection is tried.
const replaceAfter = 5 * time.Second

// Persistent is a connection that is never closed because of a slow query. A server that is slow is often
// full too, and would not accept a new connection. But a proxy can also lose one connection without closing it,
// so during a long query, Persistent tries to open another one, and gives up the old one only once that has worked.
//
// It is not safe for concurrent use.
type Persistent struct {
	Dial Dialer
	Conn *pgx.Conn // nil until it is needed

	lastTook   time.Duration // the last attempt
	background sync.WaitGroup
}

// Do runs a query, and connects first if necessary. The query may run again on a new connection, so it must only
// read. It must use the context that it is given, and set no deadline.
func (p *Persistent) Do(ctx context.Context, query func(context.Context, *pgx.Conn) error) (err error) {
	for {
		fresh := p.Conn == nil
		if fresh {
			if p.Conn, err = p.Dial(ctx); err != nil {
				return err
			}
		}
		// The wait grows, or work that is slow on every connection would start over forever.
		began := time.Now()
		replacement, err := p.attempt(ctx, max(replaceAfter, 2*p.lastTook), query)
		p.lastTook = time.Since(began)
		if replacement == nil && !p.Conn.IsClosed() {
			return err
		}
		p.replace(replacement)
		if err == nil || ctx.Err() != nil || (fresh && replacement == nil) {
			return err
		}
	}
}

// replaced is the cause with which a query is canceled once another connection works.
type replaced struct{ by *pgx.Conn }

func (*replaced) Error() string { return "the connection did not respond, and was replaced" }

// attempt runs the query once. It begins to connect again after wait, and returns the connection that was opened meanwhile, or nil.
func (p *Persistent) attempt(ctx context.Context, wait time.Duration, query func(context.Context, *pgx.Conn) error) (*pgx.Conn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	offer := new(replaced)
	p.background.Add(1)
	timer := time.AfterFunc(wait, func() {
		defer p.background.Done()
		if offer.by = p.Dial.Repeatedly(ctx); offer.by == nil {
			return
		}
		if cancel(offer); context.Cause(ctx) != error(offer) { //nolint:errorlint // the first cause decides who owns the connection
			Close(offer.by) //nolint:errcheck // the query has ended first
		}
	})
	err := query(ctx, p.Conn)
	if timer.Stop() {
		p.background.Done()
	}
	if cancel(nil); context.Cause(ctx) == error(offer) { //nolint:errorlint // as above
		return offer.by, err
	}
	return nil, err
}

// Repeatedly connects until that succeeds. It returns nil if ctx is done first.
func (d Dialer) Repeatedly(ctx context.Context) *pgx.Conn {
	for {
		if conn, err := d(ctx); err == nil {
			return conn
		}
		if backoff.Sleep(ctx, replaceAfter) != nil {
			return nil
		}
	}
}

// replace does not wait, because closing a connection that does not respond takes seconds.
func (p *Persistent) replace(conn *pgx.Conn) {
	old := p.Conn
	p.Conn = conn
	p.background.Go(func() { Close(old) }) //nolint:errcheck // nothing depends on it
}

// Close closes the connection. A later Do opens another.
func (p *Persistent) Close() {
	p.replace(nil)
	p.background.Wait()
}
