package replication

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The owner is told before each wait for the network, and only then, and what
// is read is what was written, in pieces of any size.
func TestWireTellsBeforeItWaits(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	defer here.Close()
	go func() {
		defer there.Close()
		io.WriteString(there, "abcdef") //nolint:errcheck // the reader sees what is missing
		io.WriteString(there, "gh")     //nolint:errcheck // as above
	}()
	w := newWire(here)
	waits := 0
	w.wait = func() { waits++ }
	buf := make([]byte, 4)
	var got []string
	for {
		n, err := w.Read(buf)
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, string(buf[:n]))
	}
	if len(got) != 3 || got[0] != "abcd" || got[1] != "ef" || got[2] != "gh" {
		t.Errorf("read %q", got)
	}
	if waits != 3 {
		t.Errorf("told %d times before a wait, want 3: before each write and before the end", waits)
	}
}

// A reader rests for what is left of a moment since data last came. By a clock that is set back by an hour, that would
// be an hour.
func TestClockThatIsSetBackStopsNoReader(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	if last := newWire(here).lastData(); !strings.Contains(last.String(), " m=") {
		t.Errorf("data last came at %s, which the monotonic clock does not know", last)
	}
}

// While behind, what arrives during a pause is read in one piece.
func TestWirePausesWhileBehind(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	there, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	here, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	w := newWire(here)
	w.wait, w.behind = func() {}, true
	sender, written := newWire(there), make(chan error, 1)
	defer sender.Close() //nolint:errcheck // the test has read what it needs
	go func() {
		var err error
		for range 100 {
			if err == nil {
				_, err = sender.Write(make([]byte, 100))
			}
		}
		written <- err
	}()
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	// TCP may hold back the later messages until a delayed acknowledgement, which takes longer than the pause.
	wait.Until(t, time.Minute, "the messages have arrived", func(context.Context) error {
		if arrived := sender.acknowledged(); arrived < 10_000 {
			return fmt.Errorf("%d bytes are acknowledged", arrived)
		}
		return nil
	})
	n, err := w.Read(make([]byte, 1<<20))
	if err != nil || n != 10_000 {
		t.Errorf("read %d bytes, %v; want the 100 messages of 100 in one piece", n, err)
	}
}
