package pgsession

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// syncMessage restarts the server's idle timer, and has no other effect inside a transaction block.
const syncMessage = "S\x00\x00\x00\x04"

// responseHeartbeat keeps a transaction within IdleLimit while responses arrive slowly. PostgreSQL is idle as soon
// as it has written a response, and a tunnel may buffer more of it than the client can read within that limit.
//
// Even one row can take that long, so another goroutine writes the heartbeats, past pgconn. pgconn does not expect
// their responses, so no request may follow a heartbeat until finish has read them.
type responseHeartbeat struct {
	conn  *pgconn.PgConn
	first *time.Timer
	stop  chan struct{}
	sent  chan int // receives the number of heartbeats after stop is closed
}

// startResponseHeartbeat must follow a request that was written up to its Sync.
func startResponseHeartbeat(conn *pgconn.PgConn) *responseHeartbeat {
	h := &responseHeartbeat{conn: conn, stop: make(chan struct{}), sent: make(chan int)}
	h.first = time.AfterFunc(HeartbeatInterval, func() { h.sent <- h.repeat() })
	return h
}

func (h *responseHeartbeat) repeat() (sent int) {
	for {
		if _, err := h.conn.Conn().Write([]byte(syncMessage)); err != nil {
			return sent // the reader fails too
		}
		sent++
		select {
		case <-h.stop:
			return sent
		case <-time.After(HeartbeatInterval):
		}
	}
}

// suspend reports whether another request may be written. If so, resume must follow that request.
func (h *responseHeartbeat) suspend() bool { return h.first.Stop() }

func (h *responseHeartbeat) resume() { h.first.Reset(HeartbeatInterval) }

// finish ends the heartbeats, and reads their responses. It takes the result of reading the others, and returns the first error.
func (h *responseHeartbeat) finish(ctx context.Context, readErr error) error {
	if h.suspend() {
		return readErr
	}
	close(h.stop)
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	err := readErr
	for unread := <-h.sent; unread > 0 && err == nil; {
		var msg pgproto3.BackendMessage
		msg, err = h.conn.ReceiveMessage(ctx)
		if _, ready := msg.(*pgproto3.ReadyForQuery); ready {
			unread--
		}
	}
	if err != nil {
		h.conn.Close(ctx) //nolint:errcheck // a later query would take the unread responses for its own
	}
	return err
}
