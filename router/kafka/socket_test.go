package kafka

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// A request that no buffer of the kernel holds arrives whole, and a broker's socket fails as any other does.
func TestSocket(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	here, err := newConn(t.Context(), "").Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	there, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	sent := bytes.Repeat([]byte(rand.Text()), 500_000)
	go func() {
		defer there.Close()
		all, _ := io.ReadAll(io.LimitReader(there, int64(len(sent))))
		_, _ = there.Write(all) // the reader sees what is missing
	}()
	_ = here.SetDeadline(time.Now().Add(time.Millisecond))
	if _, err := here.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	_ = here.SetDeadline(time.Now().Add(time.Minute))
	if n, err := here.Write(sent); n != len(sent) || err != nil {
		t.Fatalf("wrote %d of %d bytes: %v", n, len(sent), err)
	}
	if got, err := io.ReadAll(here); !bytes.Equal(got, sent) || err != nil {
		t.Errorf("%d bytes came back, not the %d that were sent: %v", len(got), len(sent), err)
	}
	if _, err := here.Write(sent); err == nil || reasonOf(err) != "network" {
		t.Errorf("after the peer's end: %v", err)
	}
}
