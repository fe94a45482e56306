package replication

import (
	"bytes"
	"io"
	"net"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/memlimit"
)

// A walsender sends an error or a warning with a blocking write, which no timeout ends. If the reader is paused and
// the socket is full, the walsender keeps its slot meanwhile, and checkpoints, DROP DATABASE or a standby's replay
// wait for it. Disconnecting would end a healthy stream after a mere warning, and discard the events before an
// error. So the wire moves bytes from the socket into memory, until the walsender has finished its message.

const (
	// aheadStep is enough to wake a writer on Linux, which waits until a third of its buffer is free. By default,
	// that buffer has at most 4 MiB.
	aheadStep = 2 << 20
	// aheadLimit is reached if the message follows a very large row, or if warnings are repeated for many hours.
	aheadLimit = 16 << 20
)

// aheadBuffer holds the bytes that were read ahead. It keeps them in chunks, so that it never copies them in order to
// grow, and frees each chunk once it is read.
type aheadBuffer struct {
	chunks    net.Buffers
	size      int
	unreserve func() // lowers the process's memory limit again; nil while the buffer is empty
}

// add keeps a copy of p.
func (b *aheadBuffer) add(p []byte) {
	if len(p) == 0 {
		return
	}
	if b.size == 0 {
		b.unreserve = memlimit.Reserve(aheadLimit)
	}
	b.chunks, b.size = append(b.chunks, bytes.Clone(p)), b.size+len(p)
}

// take moves the oldest bytes into p, and returns their number.
func (b *aheadBuffer) take(p []byte) int {
	n, _ := b.chunks.Read(p) // its only error is io.EOF, which means that the buffer is empty now
	if b.size -= n; b.size == 0 {
		b.discard()
	}
	return n
}

// discard empties the buffer, and releases its memory. It does not write to an empty buffer, because
// pgconn may still be reading a closed stream's wire on another goroutine.
func (b *aheadBuffer) discard() {
	if b.unreserve != nil {
		b.unreserve()
		*b = aheadBuffer{}
	}
}

// readAhead moves up to aheadStep bytes from the socket into memory. It returns false if the buffer is already full.
//
// It replaces the read deadline, which Run may just have moved into the past in order to stop. So the new deadline
// is only one tick away, and it stays in place afterwards: no later read can wait for longer.
func (w *wire) readAhead() bool {
	wanted := min(aheadStep, aheadLimit-w.ahead.size)
	if wanted == 0 {
		return false
	}
	chunk := make([]byte, wireBuffer)
	// The deadline ends the step early. Any other error occurs again at the next read or status update.
	for err := w.SetReadDeadline(time.Now().Add(tickEvery)); err == nil && wanted > 0; {
		var n int
		n, err = io.ReadFull(w.Conn, chunk[:min(wanted, len(chunk))])
		w.ahead.add(chunk[:n])
		wanted -= n
	}
	return true
}

// readNext reads the bytes that follow those in w.buf.
func (w *wire) readNext(p []byte) (int, error) {
	if w.ahead.size > 0 {
		return w.ahead.take(p), nil
	}
	return w.Conn.Read(p)
}
