package kafkaread

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/kafka/brokerlist"
)

// ErrSomeUnreachable is wrapped by ProbeBrokers if at least one broker has responded.
var ErrSomeUnreachable = errors.New("part of the cluster is unreachable")

// ProbeBrokers returns nil if every broker that the cluster lists accepts a new, authenticated
// connection within the timeout. It leaves the Reader's own connections alone, and is safe for
// concurrent use.
func (r *Reader) ProbeBrokers(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %s", timeout))
	defer cancel()
	source, brokers, err := r.listBrokers(ctx)
	if err != nil {
		return err
	}
	brokers = slices.DeleteFunc(brokers, func(addr string) bool { return addr == source })
	if err := r.visitAll(ctx, brokers, func(string, *sarama.Broker) error { return nil }); err != nil {
		return fmt.Errorf("%w: %w", ErrSomeUnreachable, err)
	}
	return nil
}

// listBrokers returns the bootstrap server or shared broker that responds first, and the brokers that it lists.
func (r *Reader) listBrokers(ctx context.Context) (source string, brokers []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	err = r.visitAll(ctx, r.shared.After(r.cfg.Bootstrap), func(addr string, b *sarama.Broker) error {
		resp, err := b.GetMetadata(brokerlist.Request(protocol))
		if err != nil {
			return fmt.Errorf("request metadata from broker %s: %w", addr, err)
		}
		if len(resp.Brokers) == 0 {
			return fmt.Errorf("broker %s lists no brokers and may still be starting", addr)
		}
		first.Do(func() {
			source = addr
			r.shared.Learn(resp.Brokers)
			for _, listed := range resp.Brokers {
				brokers = append(brokers, listed.Addr())
			}
			cancel()
		})
		return nil
	})
	if source != "" {
		return source, brokers, nil
	}
	return "", nil, err
}

// visitAll connects to all addresses at once, so that an unreachable one does not hide the others.
func (r *Reader) visitAll(ctx context.Context, addrs []string, visit func(addr string, b *sarama.Broker) error) error {
	errs := make([]error, len(addrs))
	var visits sync.WaitGroup
	for i, addr := range addrs {
		visits.Go(func() {
			conn, err := r.cfg.Dial(ctx, addr)
			if err == nil {
				defer conn.Close()
				defer context.AfterFunc(ctx, conn.Close)()
				err = visit(addr, conn.Broker)
			}
			if err != nil && ctx.Err() != nil {
				err = fmt.Errorf("broker %s: %w", addr, context.Cause(ctx))
			}
			errs[i] = err
		})
	}
	visits.Wait()
	return errors.Join(errs...)
}
