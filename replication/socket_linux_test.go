package replication

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// A socket that is silenced and read in turns gives all that was written, obeys its deadline, and ends with its peer.
func TestSocket(t *testing.T) {
	t.Parallel()
	for _, network := range []string{"tcp", "unix"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			here, there := connected(t, network)
			s, ok := newSocket(here).(*socket)
			if !ok {
				t.Fatalf("%T was not taken over", here)
			}
			defer s.Close()
			if _, err := s.Write([]byte("question")); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(there, make([]byte, len("question"))); err != nil {
				t.Fatal(err)
			}
			buf := make([]byte, 100)
			for range 3 {
				s.silence(true)
				if _, err := io.WriteString(there, "answer"); err != nil {
					t.Fatal(err)
				}
				s.sleep(100 * time.Microsecond)
				if n, err := s.Read(buf); err != nil || string(buf[:n]) != "answer" {
					t.Fatalf("read %q, %v", buf[:n], err)
				}
			}
			for range 3 {
				time.AfterFunc(10*time.Millisecond, func() { io.WriteString(there, "late") }) //nolint:errcheck // the read would not end
				if n, err := s.Read(buf); err != nil || string(buf[:n]) != "late" {
					t.Fatalf("what came after a sleep: %q, %v", buf[:n], err)
				}
			}
			waiting := time.AfterFunc(20*time.Millisecond, func() { s.SetReadDeadline(time.Unix(1, 0)) }) //nolint:errcheck // the read would not end
			defer waiting.Stop()
			if _, err := s.Read(buf); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("after the deadline: %v", err)
			}
			if err := s.SetReadDeadline(time.Time{}); err != nil {
				t.Fatal(err)
			}
			there.Close()
			if _, err := s.Read(buf); err != io.EOF {
				t.Errorf("after the peer's end: %v", err)
			}
		})
	}
}

// gVisor, the kernel of Cloud Run and GKE Sandbox, has an epoll of its own.
func TestRowsArriveUnderGVisor(t *testing.T) {
	t.Parallel()
	need.Tool(t, "runsc")
	sandboxed := func(args ...string) ([]byte, error) {
		flags := []string{"--rootless", "--network=none", "--root", t.TempDir(), "do"}
		return exec.CommandContext(t.Context(), "runsc", append(flags, args...)...).CombinedOutput()
	}
	if out, err := sandboxed(os.Args[0], "-test.list=^TestSocket$"); err != nil {
		need.Missing(t, "runsc (Debian's package of gVisor) cannot run tests here: %v\n%s", err, out)
	}
	if out, err := sandboxed(os.Args[0], "-test.run=^TestSocket$", "-test.timeout=1m"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// connected returns the two ends of a connection.
func connected(t *testing.T, network string) (here, there net.Conn) {
	t.Helper()
	address := "127.0.0.1:0"
	if network == "unix" {
		address = filepath.Join(t.TempDir(), "socket")
	}
	listener, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if here, err = net.Dial(network, listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if there, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { here.Close(); there.Close() })
	return here, there
}

// A connection within the host has a small receive buffer from its start; others are left to the dialer.
func TestDialLoopback(t *testing.T) {
	t.Parallel()
	elsewhere := errors.New("dialed elsewhere")
	dial := dialLoopback(func(context.Context, string, string) (net.Conn, error) { return nil, elsewhere })
	for _, address := range []string{"192.0.2.1:5432", "[2001:db8::1]:5432", "/var/run/postgresql/.s.PGSQL.5432"} {
		if _, err := dial(t.Context(), "tcp", address); !errors.Is(err, elsewhere) {
			t.Errorf("%s: %v", address, err)
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := dial(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if !isLoopback(conn.RemoteAddr()) {
		t.Errorf("%s is not known to be within the host", conn.RemoteAddr())
	}
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var size int
	if err := errors.Join(raw.Control(func(fd uintptr) { size, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF) }), err); err != nil {
		t.Fatal(err)
	}
	if size != 2*loopbackBuffer {
		t.Errorf("a receive buffer of %d bytes, want twice %d", size, loopbackBuffer)
	}
}
