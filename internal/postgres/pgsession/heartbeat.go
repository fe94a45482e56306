package pgsession

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// HeartbeatInterval is how often a client that holds a lock, and has nothing to send, shows the server that it is alive.
	HeartbeatInterval = time.Second
	// heldFor is how long an answered ping proves the lock. It leaves time to stop before the server's limits expire.
	heldFor = IdleLimit - HeartbeatInterval
)

// Heartbeat keeps an otherwise idle connection within IdleLimit, so that the server releases its locks
// only if the process has vanished or is frozen. The connection must not be used until Stop returns.
type Heartbeat struct {
	held     context.Context
	lose     context.CancelCauseFunc
	answered atomic.Pointer[time.Time] // when the last ping that was answered had been sent
	stop     func()
	done     chan struct{}
}

// StartHeartbeat calls ping regularly, from another goroutine. The lock counts as lost when a ping fails, or is
// not answered within the timeout. lock names it for the error.
func StartHeartbeat(lock string, timeout time.Duration, ping func(context.Context) error) *Heartbeat {
	stopped := make(chan struct{})
	h := &Heartbeat{stop: sync.OnceFunc(func() { close(stopped) }), done: make(chan struct{})}
	h.held, h.lose = context.WithCancelCause(context.Background())
	h.answered.Store(new(time.Now()))
	go func() {
		defer close(h.done)
		ticker := time.NewTicker(HeartbeatInterval)
		defer ticker.Stop()
		for {
			if err := h.beat(timeout, ping); err != nil {
				h.lose(fmt.Errorf("lost the connection to PostgreSQL that holds %s: %w", lock, err))
				return
			}
			select {
			case <-stopped:
				return
			case <-ticker.C:
			}
		}
	}()
	return h
}

func (h *Heartbeat) beat(timeout time.Duration, ping func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(h.held, timeout)
	defer cancel()
	sent := time.Now()
	if err := ping(ctx); err != nil {
		return err
	}
	h.answered.Store(&sent)
	return nil
}

// Held reports whether the server cannot have released the lock yet. It is also correct right after a freeze,
// and becomes true again if a late ping is answered.
func (h *Heartbeat) Held() bool {
	return h.held.Err() == nil && time.Since(*h.answered.Load()) < heldFor
}

// OnLoss calls lost in its own goroutine when the lock counts as lost, unless stop was called before.
func (h *Heartbeat) OnLoss(lost context.CancelCauseFunc) (stop func() bool) {
	return context.AfterFunc(h.held, func() { lost(context.Cause(h.held)) })
}

// Stop gives a ping that is in flight a moment to finish, because canceling it closes the connection. It may be called more than once.
func (h *Heartbeat) Stop() {
	h.stop()
	cancel := time.AfterFunc(closeTimeout, func() { h.lose(context.Canceled) })
	defer cancel.Stop()
	<-h.done
}

const guardKey = "pgsession.guard"

// Guard records that what is read from conn may be sent only while the lock is held.
func (h *Heartbeat) Guard(conn *pgconn.PgConn) { conn.CustomData()[guardKey] = h }

// GuardOf returns the Heartbeat that guards conn, or nil.
func GuardOf(conn *pgconn.PgConn) *Heartbeat {
	h, _ := conn.CustomData()[guardKey].(*Heartbeat)
	return h
}
