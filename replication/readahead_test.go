package replication

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/memlimit"
)

// wireWithPending returns a wire whose peer writes data as far as it is read, and then stays silent.
func wireWithPending(t *testing.T, data []byte) *wire {
	t.Helper()
	here, there := net.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		there.Write(data) //nolint:errcheck // the reader sees what is missing
	}()
	w := newWire(here)
	t.Cleanup(func() {
		w.ahead.discard()
		if err := errors.Join(here.Close(), there.Close()); err != nil {
			t.Error(err)
		}
		<-ended
	})
	return w
}

// readAheadUntil repeats the step, which a busy machine can cut short.
func readAheadUntil(t *testing.T, w *wire, size int) {
	t.Helper()
	for w.ahead.size < size {
		if !w.readAhead() {
			t.Fatalf("the buffer is full at %d bytes, want room for %d", w.ahead.size, size)
		}
	}
}

func TestReadAheadIsBoundedAndKeepsTheOrder(t *testing.T) {
	t.Parallel()
	const documentedLimit = 16 << 20
	data := make([]byte, documentedLimit+3*aheadStep)
	rand.NewChaCha8([32]byte{}).Read(data) //nolint:errcheck // it never fails
	w := wireWithPending(t, data)
	var got bytes.Buffer
	read := func(n int) {
		t.Helper()
		if err := w.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.CopyN(&got, w, int64(n)); err != nil {
			t.Fatal(err)
		}
	}

	read(100) // the wire's own buffer has unread bytes too
	for range 2 {
		readAheadUntil(t, w, documentedLimit)
		if w.readAhead() || w.ahead.size != documentedLimit {
			t.Fatalf("the buffer has %d bytes and does not report that it is full", w.ahead.size)
		}
		read(aheadStep / 3) // makes room for less than a step
	}
	read(len(data) - got.Len())
	if !bytes.Equal(got.Bytes(), data) {
		t.Error("the bytes that were read differ from those that were written")
	}
	if w.ahead.chunks != nil {
		t.Errorf("the buffer keeps %d chunks after it was read", cap(w.ahead.chunks))
	}
}

// A walsender that only repeats a warning has far less to send than one step.
func TestShortReadAheadKeepsOnlyItsBytes(t *testing.T) {
	t.Parallel()
	w := wireWithPending(t, []byte("warning"))
	readAheadUntil(t, w, len("warning"))
	if kept := cap(w.ahead.chunks[0]); kept > 100 {
		t.Errorf("%d bytes take %d in memory", w.ahead.size, kept)
	}
}

func TestReadAheadDoesNotUndoAnInterruption(t *testing.T) {
	t.Parallel()
	w := wireWithPending(t, nil)
	if err := w.SetReadDeadline(time.Unix(1, 0)); err != nil { // as Run does for a stop
		t.Fatal(err)
	}
	result := make(chan error, 1)
	go func() {
		w.readAhead()
		_, err := w.Read(make([]byte, 1))
		result <- err
	}()
	select {
	case err := <-result:
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the next read returned %v, want a timeout", err)
		}
	case <-time.After(20 * time.Second):
		t.Error("the reader waits for a silent server, although it was interrupted")
	}
}

// It is not parallel, because the memory limit belongs to the process.
func TestReadAheadRaisesTheMemoryLimitOnlyWhileItHoldsBytes(t *testing.T) {
	const base = 1 << 40
	original := debug.SetMemoryLimit(-1)
	memlimit.Set(base)
	defer debug.SetMemoryLimit(original)
	defer memlimit.Set(0)
	wantLimit := func(when string, want int64) {
		t.Helper()
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("%s, the limit is raised by %d bytes, want %d", when, got-base, want-base)
		}
	}

	var buffer aheadBuffer
	buffer.add(nil)
	wantLimit("after a step without data", base)
	buffer.add([]byte("ab"))
	buffer.add([]byte("cd"))
	buffer.take(make([]byte, 3))
	wantLimit("while a byte is unread", base+aheadLimit)
	buffer.take(make([]byte, 3))
	wantLimit("after the last byte", base)
}

// Behind a slow broker, the reader keeps receiving data, so nothing else calls for frequent probes.
func TestProbesAreFrequentWhileTheWalsenderMayBeBlocked(t *testing.T) {
	t.Parallel()
	w, future := wireWithPending(t, nil), time.Now().Add(time.Hour)
	s := &Stream{
		cfg:      &Config{Silence: time.Hour},
		wire:     w,
		interval: time.Minute,
		lease:    newLease(w, maxLeaseTimeout, serverClock{local: future}),
		tickedAt: future,
	}
	wantInterval := func(when string, want time.Duration) {
		t.Helper()
		if got := s.probeInterval(); got != want {
			t.Errorf("%s, probes are %s apart, want %s", when, got, want)
		}
	}
	wantInterval("while the reader keeps up", refreshInterval)

	room := make(chan struct{})
	close(room)
	if err := s.Wait(t.Context(), room, nil); err != nil {
		t.Fatal(err)
	}
	wantInterval("after a wait for room", s.interval)

	s.contact.blocked = true
	if err := s.unblockWalsender(); err != nil || s.contact.blocked {
		t.Errorf("the next step must wait for a new probe; the error is %v", err)
	}
	wantInterval("after a read-ahead", 0)
}

func TestStopEndsTheSuspensionOfTheLease(t *testing.T) {
	t.Parallel()
	w := wireWithPending(t, nil)
	stop, requestStop := context.WithCancel(t.Context())
	defer requestStop()
	s := &Stream{wire: w, stop: stop, observer: NoObserver{}, lease: newLease(w, maxLeaseTimeout, serverClock{local: time.Now().Add(time.Hour)})}
	var until time.Time
	s.lease.observe(func(reported time.Time) { until = reported })

	s.lease.suspendOnce(time.Hour)
	if s.renewLease(); time.Now().Before(until) {
		t.Fatalf("the suspended lease lasts until %s", until)
	}
	requestStop()
	if s.renewLease(); !time.Now().Before(until) {
		t.Error("the stop must wait for the suspension before it can send the queue")
	}
}
