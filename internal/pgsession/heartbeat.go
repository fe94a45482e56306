package pgsession

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// HeartbeatInterval is how often a client that holds a lock, and has nothing to send, shows the server that it is alive.
const HeartbeatInterval = time.Second

// Heartbeat keeps an otherwise idle connection within IdleLimit, so that the server releases its locks
// only if the process has vanished or is frozen. The connection must not be used until Stop returns.
type Heartbeat struct {
	stop func()
	done chan struct{}

	mu       sync.Mutex
	answered time.Time // when the last ping that was answered had been sent
	err      error
}

// StartHeartbeat calls lost, from another goroutine, if the locks may have been released.
func StartHeartbeat(conn *pgconn.PgConn, lost func(error)) *Heartbeat {
	stopped := make(chan struct{})
	h := &Heartbeat{stop: sync.OnceFunc(func() { close(stopped) }), done: make(chan struct{}), answered: time.Now()}
	go func() {
		defer close(h.done)
		ticker := time.NewTicker(HeartbeatInterval)
		defer ticker.Stop()
		for {
			select {
			case <-stopped:
				return
			case <-ticker.C:
			}
			if err := h.beat(conn); err != nil {
				lost(err)
				return
			}
		}
	}()
	return h
}

func (h *Heartbeat) beat(conn *pgconn.PgConn) error {
	// Only this goroutine writes answered. The deadline leaves the caller time to stop before the server's limit.
	ctx, cancel := context.WithDeadline(context.Background(), h.answered.Add(IdleLimit-HeartbeatInterval))
	defer cancel()
	sent := time.Now()
	err := conn.Ping(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.err = fmt.Errorf("lost the connection to PostgreSQL that holds the lock: %w", err)
		return h.err
	}
	h.answered = sent
	return nil
}

// Held reports whether the server cannot have released the locks for idleness yet.
func (h *Heartbeat) Held() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err == nil && time.Since(h.answered) < IdleLimit-HeartbeatInterval
}

// Stop waits for a ping that is in flight. It may be called more than once.
func (h *Heartbeat) Stop() {
	h.stop()
	<-h.done
}
