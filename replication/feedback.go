package replication

import (
	"cmp"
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
// wal_sender_timeout. Each repetition requests a response, and each update renews the lease.
//
// It writes past pgconn, which must not be shared.
type feedback struct {
	conn      net.Conn
	lease     *lease
	cancel    context.CancelFunc
	repeating sync.WaitGroup

	mu        sync.Mutex
	received  pglogrepl.LSN
	confirmed pglogrepl.LSN // the server ignores zero
	sentAt    time.Time
	err       error // of the first write that failed
	buf       []byte
}

func startFeedback(conn net.Conn, lease *lease, interval time.Duration) *feedback {
	ctx, cancel := context.WithCancel(context.Background())
	f := &feedback{conn: conn, lease: lease, cancel: cancel, sentAt: time.Now()}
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

// halt prevents all further updates, which then fail with cause.
func (f *feedback) halt(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = cmp.Or(f.err, cause)
}

// failure returns the error of an earlier write, or nil.
func (f *feedback) failure() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// write sends one update in a CopyData message. The caller holds the lock.
func (f *feedback) write(ping bool) {
	if f.err != nil {
		return
	}
	const length = 4 + 1 + 4*8 + 1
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
	f.err = f.lease.send(func() error {
		if err := f.conn.SetWriteDeadline(f.sentAt.Add(writeTimeout)); err != nil {
			return err
		}
		_, err := f.conn.Write(f.buf)
		return err
	})
}
