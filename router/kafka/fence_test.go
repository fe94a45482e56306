package kafka_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// chokedBroker stops reading in the middle of a large request. The rest stays in the sender's kernel,
// as it does during a partition.
type chokedBroker struct {
	net.Listener
	armed  atomic.Bool
	choked chan net.Conn
	resume chan struct{}
}

type chokedConn struct {
	net.Conn
	broker *chokedBroker
	read   int
}

const chokeAfter = 16 << 10

func (b *chokedBroker) Accept() (net.Conn, error) {
	conn, err := b.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &chokedConn{Conn: conn, broker: b}, conn.(*net.TCPConn).SetReadBuffer(64 << 10)
}

func (c *chokedConn) Read(p []byte) (int, error) {
	if c.read >= chokeAfter && c.broker.armed.Swap(false) {
		c.broker.choked <- c.Conn
		<-c.broker.resume
		return 0, io.EOF
	}
	n, err := c.Conn.Read(p[:min(len(p), chokeAfter)])
	c.read += n
	return n, err
}

type brokerAddrs []string

func (a brokerAddrs) Addrs() []string { return a }

func TestUnsentBytesAreDiscarded(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"leadership in doubt", "session ended"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			choking, addr := newChokedBroker(t, nil)
			defer close(choking.resume)
			r := newRig(t, patient(configFor(addr)))
			large := largeMessage()
			src := newSource(large)
			run := r.start(t, src)
			conn := choking.awaitRequest(t, r)

			if name == "session ended" {
				run.stop(deadline)
			} else {
				src.silent.Store(true)
				eventually(t, "the request withdrawn", func() bool { s := r.Status(); return s.Requests == 0 && s.Queued == 1 })
				defer func() {
					src.silent.Store(false)
					run.finish(src)
					checkOnce(t, brokerAddrs{addr}, "a", src)
					if failures := r.obs.failed("network"); failures > 0 {
						t.Errorf("the reset counts as %d failures of the broker", failures)
					}
				}()
			}
			wantReset(t, conn, large)
		})
	}
}

func TestUnsentBytesAreDiscardedWithTLS(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	choking, addr := newChokedBroker(t, serverTLS(t, ca, ca.issue(t, broker)))
	defer close(choking.resume)
	cfg := patient(configFor(addr))
	cfg.Security = kafka.Security{Protocol: "SSL", SSLTruststoreCertificates: string(ca.Certificate())}
	r, large := newRig(t, cfg), largeMessage()
	src := newSource(large)
	run := r.start(t, src)
	defer run.stop(deadline)
	conn := choking.awaitRequest(t, r)
	src.silent.Store(true)
	eventually(t, "the request withdrawn", func() bool { s := r.Status(); return s.Requests == 0 && s.Queued == 1 })
	wantReset(t, conn, large)
}

// newChokedBroker starts a broker, with TLS unless secure is nil.
func newChokedBroker(t *testing.T, secure *tls.Config) (choking *chokedBroker, addr string) {
	t.Helper()
	choking = &chokedBroker{choked: make(chan net.Conn, 1), resume: make(chan struct{})}
	choking.armed.Store(true)
	addr, _ = kafkatest.NewFake(t, 1, []string{"a"}, kfake.ListenFn(func(network, address string) (_ net.Listener, err error) {
		if choking.Listener, err = net.Listen(network, address); err != nil || secure == nil {
			return choking, err
		}
		return tls.NewListener(choking, secure), nil
	}))
	return choking, addr
}

// awaitRequest returns the choked connection, once the producer's status has its request too.
func (b *chokedBroker) awaitRequest(t *testing.T, r *rig) net.Conn {
	t.Helper()
	conn := <-b.choked
	eventually(t, "the request in flight", func() bool { return r.Status().Requests == 1 })
	return conn
}

func largeMessage() *kafka.Message {
	large := message("a", "key", 0)
	large.Value = append(large.Value, strings.Repeat(" ", kafka.DefaultMaxRequestSize*3/4)...)
	return large
}

func wantReset(t *testing.T, conn net.Conn, large *kafka.Message) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(deadline)); err != nil {
		t.Fatal(err)
	}
	if n, err := io.Copy(io.Discard, conn); !errors.Is(err, syscall.ECONNRESET) || int(n) > len(large.Value)/2 {
		t.Errorf("the broker received %d more bytes and then %v, want a reset before the end of the request", n, err)
	}
}

// Readiness grants a retry some time. The timeout of a request must not restart that period.
func TestRetryingSinceCoversTheUnansweredRequest(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.SeedTopics(1, "a"))
	cfg := c.config()
	cfg.RequestTimeout = time.Second
	r := newRig(t, cfg)
	release := c.stall(0)
	src := newSource(messages("a", 1, 1)...)
	run := r.start(t, src)
	var sent time.Time
	eventually(t, "a request in flight", func() bool { sent = r.Status().OldestRequest; return !sent.IsZero() })
	eventually(t, "the timeout", func() bool { return r.Status().Failures > 0 })
	if since := r.Status().RetryingSince; since.After(sent) {
		t.Errorf("retrying since %s after the request was sent", since.Sub(sent))
	}
	release()
	run.finish(src)
}
