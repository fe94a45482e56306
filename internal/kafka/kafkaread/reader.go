// Package kafkaread reads bounded offset ranges of Kafka partitions with read_committed isolation.
// It joins no consumer group and never creates a topic.
//
// sarama's own consumer cannot do this: it does not expose its position, so a caller never learns
// that it has reached an end offset that follows a transaction marker.
package kafkaread

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/outbox-relay/outbox-relay/internal/kafka/brokerlist"
)

// protocol is the newest version whose requests are sent. sarama lowers it for older brokers.
var protocol = sarama.V2_8_0_0

// Conn is an open, authenticated connection to one broker.
type Conn struct {
	Broker *sarama.Broker
	// Close interrupts a request in flight and releases the connection. It must be safe to call
	// from any goroutine, more than once.
	Close func()
}

// Config tells a Reader how to reach the cluster. All fields are required.
type Config struct {
	Bootstrap []string
	// Dial connects to a broker. ctx bounds the connection's setup, not its lifetime.
	Dial func(ctx context.Context, addr string) (Conn, error)
	// Backoff is the delay after the given failed attempt, counted from 1.
	Backoff func(attempt int) time.Duration
	// RetryTimeout bounds how long one operation is retried without progress.
	RetryTimeout time.Duration
}

// Partition identifies one partition of a topic.
type Partition struct {
	Topic string
	ID    int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.ID) }

// ErrUnknownTopic means that the topic does not exist. It is not retried. Other broker errors wrap
// their sarama.KError.
var ErrUnknownTopic = errors.New("topic does not exist")

// Reader finds partition leaders, connects on demand and retries transient errors.
// It is not safe for concurrent use.
type Reader struct {
	cfg     Config
	conns   map[string]Conn
	brokers []string         // addresses from the latest metadata
	shared  *brokerlist.List // what the relay's other clients have learned
	leaders map[Partition]string
}

// New returns a Reader without connecting. The caller must Close it.
func New(cfg Config) *Reader {
	return &Reader{cfg: cfg, shared: new(brokerlist.List), conns: map[string]Conn{}, leaders: map[Partition]string{}}
}

// Sharing returns a new Reader with the same configuration that also uses the brokers of the list.
func (r *Reader) Sharing(brokers *brokerlist.List) *Reader {
	sharing := New(r.cfg)
	sharing.shared = brokers
	return sharing
}

// Prefer names the broker to connect to first, until the Reader has requested metadata itself.
func (r *Reader) Prefer(addr string) { r.brokers = []string{addr} }

// Close closes all connections.
func (r *Reader) Close() {
	for _, conn := range r.conns {
		conn.Close()
	}
	clear(r.conns)
}

// retry repeats an operation until it succeeds, fails permanently or RetryTimeout has passed.
func (r *Reader) retry(ctx context.Context, operation func() error) error {
	deadline := time.Now().Add(r.cfg.RetryTimeout)
	for attempt := 1; ; attempt++ {
		err := operation()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err == nil || !retriable(err) || time.Now().After(deadline) {
			return err
		}
		clear(r.leaders)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(r.cfg.Backoff(attempt)):
		}
	}
}

func retriable(err error) bool {
	if code, ok := errors.AsType[sarama.KError](err); ok {
		return kerr.IsRetriable(kerr.ErrorForCode(int16(code)))
	}
	return !errors.Is(err, ErrUnknownTopic)
}

// request runs send against one broker. A failed connection is discarded.
func (r *Reader) request(ctx context.Context, addr string, send func(*sarama.Broker) error) error {
	conn, ok := r.conns[addr]
	if !ok {
		var err error
		if conn, err = r.cfg.Dial(ctx, addr); err != nil {
			return err
		}
		r.conns[addr] = conn
	}
	defer context.AfterFunc(ctx, conn.Close)()
	if err := send(conn.Broker); err != nil {
		conn.Close()
		delete(r.conns, addr)
		return fmt.Errorf("broker %s: %w", addr, err)
	}
	return nil
}

// requestAny tries connected brokers first, then the other known ones, then the bootstrap servers and the shared brokers.
func (r *Reader) requestAny(ctx context.Context, send func(*sarama.Broker) error) error {
	untried := r.shared.After(slices.Concat(r.brokers, r.cfg.Bootstrap))
	var errs []error
	for len(r.conns) > 0 || len(untried) > 0 {
		if len(r.conns) == 0 {
			if failed, ok := r.connectAny(ctx, untried); !ok {
				return errors.Join(append(errs, failed...)...)
			}
		}
		for addr := range r.conns {
			err := r.request(ctx, addr, send)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
			untried = slices.DeleteFunc(untried, func(other string) bool { return other == addr })
		}
	}
	return errors.Join(errs...)
}

// connectAny connects to the address that responds first.
func (r *Reader) connectAny(ctx context.Context, addrs []string) (failed []error, ok bool) {
	var mu sync.Mutex
	return brokerlist.TryAny(ctx, addrs, brokerlist.ConnectHeadStart, func(ctx context.Context, addr string) error {
		conn, err := r.cfg.Dial(ctx, addr)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			r.conns[addr] = conn
		}
		return err
	})
}

func (r *Reader) requestLeader(ctx context.Context, p Partition, send func(*sarama.Broker) error) error {
	if r.leaders[p] == "" {
		if _, err := r.refreshMetadata(ctx, p.Topic); err != nil {
			return err
		}
	}
	if r.leaders[p] == "" {
		return sarama.ErrLeaderNotAvailable
	}
	return r.request(ctx, r.leaders[p], send)
}
