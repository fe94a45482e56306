package kafka

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/brokerlist"
)

// connector opens a connection to a broker. ctx bounds its setup, and not its lifetime.
type connector func(ctx context.Context, addr string) (*conn, error)

// dialer returns a connector whose connections end with life.
func (c *Config) dialer(life context.Context) connector {
	return func(ctx context.Context, addr string) (*conn, error) {
		opened := newConn(life, addr)
		stop := context.AfterFunc(ctx, opened.cut)
		err := opened.greet(c)
		if !stop() {
			err = fmt.Errorf("connect to broker %s: %w", addr, context.Cause(ctx))
		}
		if err != nil {
			opened.close()
			return nil, err
		}
		return opened, nil
	}
}

// toAny returns a connection to the address that responds first, or else the errors of all.
func (connect connector) toAny(ctx context.Context, addrs []string) (*conn, unreachable) {
	var first atomic.Pointer[conn]
	failed, _ := brokerlist.TryAny(ctx, addrs, brokerlist.ConnectHeadStart, func(ctx context.Context, addr string) error {
		c, err := connect(ctx, addr)
		if err == nil && !first.CompareAndSwap(nil, c) {
			c.close()
		}
		return err
	})
	return first.Load(), failed
}

// toEach tries all addresses at once, and returns a connection to the first in the list that works, or nil. Once any
// has responded, the others have only the grace period left, so that a silent one does not use up the caller's time.
func (connect connector) toEach(ctx context.Context, addrs []string, grace time.Duration) (first *conn, endpoints []Endpoint) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := fmt.Errorf("no response, %v after that of another broker", grace)
	startGrace := sync.OnceFunc(func() {
		timer := time.AfterFunc(grace, func() { cancel(late) })
		context.AfterFunc(ctx, func() { timer.Stop() })
	})
	conns, endpoints := make([]*conn, len(addrs)), make([]Endpoint, len(addrs))
	var attempts sync.WaitGroup
	for i, addr := range addrs {
		attempts.Go(func() {
			c, err := connect(ctx, addr)
			if conns[i], endpoints[i] = c, (Endpoint{addr, err}); err == nil {
				startGrace()
			}
		})
	}
	attempts.Wait()
	for _, c := range conns {
		if first == nil {
			first = c
		} else if c != nil {
			c.close()
		}
	}
	return first, endpoints
}
