package replication

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// A peer with a full receive buffer acknowledges no further bytes, like one that gets no packets.
func TestFeedbackKnowsUnacknowledgedUpdates(t *testing.T) {
	t.Parallel()
	listener, err := (&net.ListenConfig{Control: controlReceiveBuffer}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close() //nolint:errcheck // the test is over
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	w := newWire(conn)
	defer w.Close() //nolint:errcheck // the test is over
	peer, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close() //nolint:errcheck // the test is over

	const filler = 4 * loopbackBuffer
	if _, err := w.Write(make([]byte, filler)); err != nil {
		t.Fatal(err)
	}
	if w.delivered() {
		t.Skip("this kernel does not report its send queue")
	}
	f := startFeedback(w, w.delivered, time.Hour)
	defer f.stop()
	before := time.Now()
	if err := f.send(1, 1); err != nil || f.acknowledged().After(before) {
		t.Fatalf("the update counts as acknowledged, or failed: %v", err)
	}
	if _, err := io.CopyN(io.Discard, peer, filler); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, time.Minute, "the update is acknowledged", func(context.Context) error {
		if !f.acknowledged().After(before) {
			return errors.New("not yet")
		}
		return nil
	})
}
