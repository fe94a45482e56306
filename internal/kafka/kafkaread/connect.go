package kafkaread

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Connect returns nil once a bootstrap server accepts a connection. It tries all of them at once,
// so that one which drops packets does not use up the timeout. Other methods connect on demand,
// and report an unreachable cluster only after RetryTimeout.
func (r *Reader) Connect(ctx context.Context, timeout time.Duration) error {
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addrs := slices.Compact(slices.Sorted(slices.Values(r.cfg.Bootstrap)))
	conns, errs := make([]Conn, len(addrs)), make([]error, len(addrs))
	var dialers sync.WaitGroup
	for i, addr := range addrs {
		dialers.Go(func() {
			if conns[i], errs[i] = r.dialUntilDone(dialing, addr); errs[i] == nil {
				cancel()
			}
		})
	}
	dialers.Wait()
	for i, addr := range addrs {
		if errs[i] == nil {
			r.conns[addr] = conns[i]
		}
	}
	switch {
	case len(r.conns) > 0:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return fmt.Errorf("cannot connect to Kafka: %w", errors.Join(errs...))
}

// dialUntilDone returns the last error that was not caused by the end of ctx.
func (r *Reader) dialUntilDone(ctx context.Context, addr string) (Conn, error) {
	last := fmt.Errorf("broker %s does not respond", addr)
	for attempt := 1; ; attempt++ {
		conn, err := r.cfg.Dial(ctx, addr)
		switch {
		case err == nil:
			return conn, nil
		case ctx.Err() != nil:
			return Conn{}, last
		case !retriable(err):
			return Conn{}, err
		}
		last = err
		select {
		case <-ctx.Done():
			return Conn{}, last
		case <-time.After(r.cfg.Backoff(attempt)):
		}
	}
}
