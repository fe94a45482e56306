package faultproxy_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// limit is the longest that anything here may take; a test that waits so long has failed.
const limit = 10 * time.Second

// end is one end of a connection.
type end struct {
	*net.TCPConn
	t *testing.T
}

// connect makes a proxy in front of a listener of the test's own, and one connection through it, seen from both ends.
func connect(t *testing.T) (proxy *faultproxy.Proxy, client, server end) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	proxy = faultproxy.New(t, listener.Addr().String())
	to, err := net.Dial("tcp", proxy.Addr())
	if err != nil {
		t.Fatal(err)
	}
	from, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { to.Close(); from.Close() })
	client, server = end{to.(*net.TCPConn), t}, end{from.(*net.TCPConn), t}
	client.send(".") // once it is through, the proxy knows the connection
	server.receives(".")
	return proxy, client, server
}

func (e end) send(text string) {
	e.t.Helper()
	if _, err := e.Write([]byte(text)); err != nil {
		e.t.Fatal(err)
	}
}

func (e end) receives(want string) {
	e.t.Helper()
	_ = e.SetReadDeadline(time.Now().Add(limit)) // the read tells
	got := make([]byte, len(want))
	if _, err := io.ReadFull(e, got); err != nil || string(got) != want {
		e.t.Fatalf("got %q, want %q: %v", got, want, err)
	}
}

// silent demands that nothing arrives for a while.
func (e end) silent() {
	e.t.Helper()
	_ = e.SetReadDeadline(time.Now().Add(100 * time.Millisecond)) // the read tells
	if n, err := e.Read(make([]byte, 1)); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		e.t.Fatalf("read %d bytes, error %v; want nothing to come", n, err)
	}
}

// ends demands the rest of the stream and how it ends.
func (e end) ends(want string, how error) {
	e.t.Helper()
	_ = e.SetReadDeadline(time.Now().Add(limit)) // the read tells
	if got, err := io.ReadAll(e); string(got) != want || !errors.Is(err, how) {
		e.t.Errorf("got %q and %v, want %q and %v", got, err, want, how)
	}
}

func TestCut(t *testing.T) {
	t.Parallel()
	for how, want := range map[faultproxy.End]error{faultproxy.FIN: nil, faultproxy.RST: syscall.ECONNRESET} {
		proxy, client, server := connect(t)
		if n := proxy.Cut(how); n != 1 {
			t.Errorf("%d connections cut, want 1", n)
		}
		client.ends("", want)
		server.ends("", want)
	}
}

// TestStallIsSilent is the half-open link: neither bytes nor the end of a connection pass until it is healed.
func TestStallIsSilent(t *testing.T) {
	t.Parallel()
	for _, way := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		proxy, from, to := connect(t)
		if way == faultproxy.ToClient {
			from, to = to, from
		}
		proxy.Set(way, faultproxy.Faults{Stall: true})
		from.send("held")
		if err := from.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		to.silent()
		to.send("back") // the other direction is good
		from.receives("back")
		proxy.Heal()
		to.ends("held", nil)
	}
}

// TestForget: the server sees a reset, and the client nothing.
func TestForget(t *testing.T) {
	t.Parallel()
	proxy, client, server := connect(t)
	proxy.Forget()
	server.ends("", syscall.ECONNRESET)
	client.send("swallowed")
	client.silent()
	client.Close()
	wait.Until(t, limit, "the connection is gone after its client", func(context.Context) error {
		if n := proxy.Connections(); n > 0 {
			return fmt.Errorf("%d are there", n)
		}
		return nil
	})
}

func TestTruncate(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int64]string{0: "", 4: "abcd", 7: "abcdefg"} {
		proxy, client, server := connect(t)
		happened := proxy.Truncate(faultproxy.ToClient, bytes, faultproxy.FIN)
		server.send("abcdefgh")
		client.ends(want, nil)
		select {
		case <-happened:
		case <-time.After(limit):
			t.Error("it is not told that it has happened")
		}
	}
}
