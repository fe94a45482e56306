package kafka

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

// protocol is the version whose requests we send at most; sarama lowers each
// request to what its broker offers. Below oldest, produce requests lack
// what we need: zstd, and the answer's log start offset (Kafka 2.1).
var protocol = sarama.V2_8_0_0

const (
	produceVersion    = 9 // of Kafka 2.8; from 8 on, the answer names the record that is wrong
	oldestProduce     = 7 // of Kafka 2.1
	produceKey        = 0
	apiVersionsOldest = 0
)

// dialTimeout bounds each step of a connection's set-up
// (socket.connection.setup.timeout.ms in Java, same value).
const dialTimeout = 10 * time.Second

// conn is one connection to one broker. It is used once: a broken one is closed
// and replaced.
//
// A sarama.Broker holds its lock while it dials, authenticates, writes, or waits for the
// answer to a request, and its Close needs that lock: to stop one at once, the socket is
// closed beneath it. So conn is the dialer that sarama takes.
type conn struct {
	addr   string
	broker *sarama.Broker
	life   context.Context //nolint:containedctx // of the socket
	// cut ends the connection, and whatever waits for it, at once and for good. Any
	// goroutine may call it, more than once.
	cut context.CancelFunc

	// abortive makes every close a reset that discards unsent bytes, also the kernel's own when the
	// process exits or is killed.
	abortive bool
	tcp      atomic.Pointer[net.TCPConn] // nil until it is dialed

	versions apiVersions // set by greet

	sender
	zstd zstdTurn
}

// newConn does not dial. The end of life cuts the connection, too.
func newConn(life context.Context, addr string) *conn {
	c := &conn{addr: addr, broker: sarama.NewBroker(addr)}
	c.life, c.cut = context.WithCancel(life)
	return c
}

// newAbortiveConn is newConn for requests that must not reach a broker after the connection was closed.
func newAbortiveConn(life context.Context, addr string) *conn {
	c := newConn(life, addr)
	c.abortive = true
	return c
}

// Dial is called once, by sarama. It resolves the name anew.
func (c *conn) Dial(network, addr string) (net.Conn, error) {
	ctx, end := context.WithTimeout(c.life, dialTimeout)
	defer end()
	dialed, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	tcp := dialed.(*net.TCPConn)
	context.AfterFunc(c.life, func() { _ = tcp.Close() }) // whoever uses it gets the error
	if c.abortive {
		if err := tcp.SetLinger(0); err != nil {
			return nil, err
		}
	}
	c.tcp.Store(tcp)
	socket, err := newSocket(tcp)
	return c.zstd.watch(socket), err
}

// open dials and authenticates; cut ends it early. A ConfigError says that the
// credentials or certificates at hand cannot be used.
func (c *conn) open(cfg *Config, answerTimeout time.Duration) error {
	c.zstd.needed = codecs[cfg.CompressionType] == sarama.CompressionZSTD
	conf := sarama.NewConfig()
	conf.ClientID = cfg.ClientID
	conf.Version = protocol
	conf.MetricRegistry = noMetrics
	conf.Net.MaxOpenRequests = MaxInFlight
	conf.Net.DialTimeout = dialTimeout
	conf.Net.ReadTimeout = answerTimeout
	conf.Net.WriteTimeout = answerTimeout
	conf.Net.Proxy.Enable = true
	conf.Net.Proxy.Dialer = c
	if err := cfg.Security.apply(c, conf); err != nil {
		return err
	}
	if err := c.broker.Open(conf); err != nil {
		return fmt.Errorf("connect to broker %s: %w", c.addr, err)
	}
	// Open dials in the background; Connected waits for that.
	ok, err := c.broker.Connected()
	if !ok || err != nil {
		err = explain(err, cfg)
	}
	if token := cfg.Security.token; token != nil {
		err = token.authenticated(err)
	}
	if err != nil {
		return fmt.Errorf("connect to broker %s: %w", c.addr, err)
	}
	return nil
}

// greet opens a connection for questions.
func (c *conn) greet(cfg *Config) error {
	if err := c.open(cfg, cfg.controlTimeout()); err != nil {
		return err
	}
	return c.checkVersion(cfg)
}

// controlTimeout bounds the wait for an answer that is not to a produce request,
// so that one dead broker does not hide the others for long.
func (c *Config) controlTimeout() time.Duration { return min(10*time.Second, c.RequestTimeout) }

// checkVersion refuses a broker too old to be understood.
func (c *conn) checkVersion(cfg *Config) error {
	resp, err := c.broker.ApiVersions(&sarama.ApiVersionsRequest{Version: apiVersionsOldest})
	if err != nil {
		return fmt.Errorf("request API versions from broker %s: %w", c.addr, explain(err, cfg))
	}
	c.versions = apiVersions{}
	for _, api := range resp.ApiKeys {
		c.versions[api.ApiKey] = api.MaxVersion
		if api.ApiKey == produceKey && api.MaxVersion < oldestProduce {
			return &ConfigError{
				Option: "bootstrap.servers",
				Err:    fmt.Errorf("broker %s is older than Kafka 2.1 (it supports Produce v%d, and v%d is required)", c.addr, api.MaxVersion, oldestProduce),
			}
		}
	}
	return nil
}

// ended answers whether the connection was cut.
func (c *conn) ended() bool { return c.life.Err() != nil }

// close ends the connection and waits for sarama's goroutine that reads it.
func (c *conn) close() {
	c.cut()
	_ = c.broker.Close() // fails only if it is not connected
}

// answer is what became of one produce request.
type answer struct {
	request *request
	resp    *sarama.ProduceResponse // nil if err is set
	err     error
}

// mailbox takes answers from the goroutines that read connections to the one
// that runs the session. Posting never blocks: a callback that waited would stop
// its connection, and with it the Close that is to end the wait. It holds at most
// one answer for each request in flight.
type mailbox struct {
	mu      sync.Mutex
	answers []answer
	filled  chan struct{} // readable when there are answers
}

func newMailbox() *mailbox {
	return &mailbox{filled: make(chan struct{}, 1)}
}

func (m *mailbox) post(a answer) {
	m.mu.Lock()
	m.answers = append(m.answers, a)
	m.mu.Unlock()
	m.signal()
}

// signal wakes the session.
func (m *mailbox) signal() {
	select {
	case m.filled <- struct{}{}:
	default:
	}
}

// take moves all answers to dst, which should be empty, and returns it.
func (m *mailbox) take(dst []answer) []answer {
	m.mu.Lock()
	defer m.mu.Unlock()
	dst = append(dst, m.answers...)
	clear(m.answers)
	m.answers = m.answers[:0]
	return dst
}
