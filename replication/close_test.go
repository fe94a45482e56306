package replication

import (
	"io"
	"net"
	"runtime"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// When pgconn's last message is slow to leave, it reads from the connection on another goroutine, which outlives Close.
// The race detector fails this test if a second Close writes what that goroutine reads.
func TestStreamCanBeClosedAgainAfterASlowClose(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	w := newWire(here)
	config, err := pgconn.ParseConfig("host=127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgconn.Construct(&pgconn.HijackedConn{Conn: w, Config: config})
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for _, reading := w.waitingSince(); !reading && t.Context().Err() == nil; _, reading = w.waitingSince() {
			runtime.Gosched()
		}
		io.Copy(io.Discard, there) //nolint:errcheck // it ends when the stream is closed
	}()

	s := &Stream{conn: conn, wire: w, sql: &sideConn{cancel: func() {}}}
	for range 2 {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, reading := w.waitingSince(); !reading {
		t.Error("pgconn did not read in the background")
	}
}
