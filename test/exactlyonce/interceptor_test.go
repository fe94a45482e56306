package exactlyonce_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// interceptor is a Kafka proxy that holds back chosen requests, so that a test can fail a relay at
// an exact step of a transaction.
type interceptor struct {
	listener net.Listener
	upstream string
	running  sync.WaitGroup

	mu    sync.Mutex
	traps []*trap
}

// trap catches one request.
type trap struct {
	clientID string
	key      kmsg.Key
	skip     int // matching requests that pass first
	caught   chan *heldRequest
}

// heldRequest has left the relay and has not reached the broker.
type heldRequest struct {
	frame    []byte
	upstream string
	client   net.Conn
	server   net.Conn
}

func newInterceptor() (*interceptor, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	return &interceptor{listener: listener}, err
}

func (i *interceptor) addr() string { return i.listener.Addr().String() }

func (i *interceptor) serve(upstream string) {
	i.upstream = upstream
	i.running.Go(func() {
		for {
			client, err := i.listener.Accept()
			if err != nil {
				return
			}
			i.running.Go(func() { i.forward(client) })
		}
	})
}

// close returns once the broker has closed its connections.
func (i *interceptor) close() error {
	defer i.running.Wait()
	return i.listener.Close()
}

func (i *interceptor) forward(client net.Conn) {
	defer closeQuietly(client)
	server, err := net.Dial("tcp", i.upstream)
	if err != nil {
		return
	}
	defer closeQuietly(server)
	i.running.Go(func() {
		defer closeQuietly(client)
		io.Copy(client, server) //nolint:errcheck // either side may be killed
	})
	for {
		frame, err := readFrame(client)
		if err != nil {
			return
		}
		if caught := i.match(frame); caught != nil {
			caught <- &heldRequest{frame: frame, upstream: i.upstream, client: client, server: server}
		} else if _, err := server.Write(frame); err != nil {
			return
		}
	}
}

func closeQuietly(conn net.Conn) { conn.Close() } //nolint:errcheck // it may be closed already

// readFrame returns a request or response with its length prefix.
func readFrame(r io.Reader) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, len(length)+int(binary.BigEndian.Uint32(length[:])))
	_, err := io.ReadFull(r, frame[copy(frame, length[:]):])
	return frame, err
}

// match reads the request header: length, API key, version, correlation id and client id.
func (i *interceptor) match(frame []byte) chan<- *heldRequest {
	key := kmsg.Key(binary.BigEndian.Uint16(frame[4:]))
	clientID := string(frame[14:][:binary.BigEndian.Uint16(frame[12:])])
	i.mu.Lock()
	defer i.mu.Unlock()
	for at, trap := range i.traps {
		if trap.key != key || trap.clientID != clientID {
			continue
		}
		if trap.skip--; trap.skip < 0 {
			i.traps = slices.Delete(i.traps, at, at+1)
			return trap.caught
		}
	}
	return nil
}

// hold catches a client's next request of a kind, after skip others.
func (i *interceptor) hold(clientID string, key kmsg.Key, skip int) *trap {
	added := &trap{clientID: clientID, key: key, skip: skip, caught: make(chan *heldRequest, 1)}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.traps = append(i.traps, added)
	return added
}

func (tr *trap) await(t *testing.T) *heldRequest {
	t.Helper()
	ctx := wait.Context(t, waitTimeout)
	select {
	case held := <-tr.caught:
		return held
	case <-ctx.Done():
		t.Fatalf("the relay sent no %s request: %v", tr.key.Name(), context.Cause(ctx))
		return nil
	}
}

// resume lets the request and its response pass.
func (h *heldRequest) resume(t *testing.T) {
	t.Helper()
	_, err := h.server.Write(h.frame)
	must(t, err)
}

// disconnect tells the relay that no response will come.
func (h *heldRequest) disconnect() { closeQuietly(h.client) }

// deliver has the broker process the request, and keeps the response from the relay.
func (h *heldRequest) deliver(t *testing.T) {
	t.Helper()
	server, err := net.Dial("tcp", h.upstream)
	must(t, err)
	defer closeQuietly(server)
	defer context.AfterFunc(wait.Context(t, waitTimeout), func() { closeQuietly(server) })()
	_, err = server.Write(h.frame)
	must(t, err)
	_, err = readFrame(server)
	must(t, err)
}
