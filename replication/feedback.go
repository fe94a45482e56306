package replication

import (
	"context"
	"encoding/binary"
	"net"
	"sync"
	"time"

	"github.com/jackc/pglogrepl"
)

// writeTimeout bounds a status update, which waits only on a dead connection.
const writeTimeout = 5 * time.Second

// feedback writes the standby status updates of a connection that streams. A goroutine repeats
// the last one while the owner sends none, so that nothing the owner waits for can run into
// wal_sender_timeout. Each repetition requests a response.
//
// It writes past pgconn, which must not be shared.
type feedback struct {
	conn      net.Conn
	delivered func() bool // reports whether TCP has acknowledged all that was written
	cancel    context.CancelFunc
	repeating sync.WaitGroup

	mu        sync.Mutex
	received  pglogrepl.LSN
	confirmed pglogrepl.LSN // the server ignores zero
	sentAt    time.Time
	ackedAt   time.Time // when the last update was sent that is known to have reached the peer
	err       error     // of the first write that failed
	buf       []byte
}

func startFeedback(conn net.Conn, delivered func() bool, interval time.Duration) *feedback {
	ctx, cancel := context.WithCancel(context.Background())
	f := &feedback{conn: conn, delivered: delivered, cancel: cancel, sentAt: time.Now()}
	f.repeating.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				f.repeat(interval / 2)
			}
		}
	})
	return f
}

// stop ends the repetitions. It must precede any write through pgconn, and accepts nil.
func (f *feedback) stop() {
	if f != nil {
		f.cancel()
		f.repeating.Wait()
	}
}

func (f *feedback) repeat(unlessWithin time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.sentAt) >= unlessWithin {
		f.write(true)
	}
}

func (f *feedback) send(received, confirmed pglogrepl.LSN) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.received, f.confirmed = received, confirmed
	f.write(false)
	return f.err
}

// failure returns the error of an earlier write, or nil.
func (f *feedback) failure() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// acknowledged returns when the last update was sent that the peer's TCP has acknowledged. The
// peer may be a proxy, so only an old result is a proof: that updates do not arrive.
func (f *feedback) acknowledged() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteAcknowledged()
	return f.ackedAt
}

func (f *feedback) noteAcknowledged() {
	if f.delivered() {
		f.ackedAt = f.sentAt
	}
}

// write sends one update in a CopyData message. The caller holds the lock.
func (f *feedback) write(ping bool) {
	if f.err != nil {
		return
	}
	const length = 4 + 1 + 4*8 + 1
	f.noteAcknowledged()
	f.sentAt = time.Now()
	b := append(f.buf[:0], 'd', 0, 0, 0, length, pglogrepl.StandbyStatusUpdateByteID)
	b = binary.BigEndian.AppendUint64(b, uint64(f.received))  // written
	b = binary.BigEndian.AppendUint64(b, uint64(f.confirmed)) // flushed
	b = binary.BigEndian.AppendUint64(b, uint64(f.confirmed)) // applied
	b = binary.BigEndian.AppendUint64(b, uint64(f.sentAt.UnixMicro()-postgresEpoch))
	f.buf = append(b, 0)
	if ping {
		f.buf[len(b)] = 1
	}
	if f.err = f.conn.SetWriteDeadline(f.sentAt.Add(writeTimeout)); f.err == nil {
		_, f.err = f.conn.Write(f.buf)
	}
}
