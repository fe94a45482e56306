package replication

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/visibility"
)

// guardBackoff starts at the interval between two readings of synchronous_standby_names. It grows while they fail.
var guardBackoff = backoff.Policy{Initial: time.Second, Max: refreshInterval}

// disconnectGrace lets the reader end the session in the usual order, in which sending stops before the slot is free.
const disconnectGrace = 2 * tickEvery

// standbyGuard ends a stream once synchronous_standby_names matches its walsender, which PostgreSQL does not announce.
//
// It has a goroutine of its own, because the stream's owner may be waiting for one of its own commits. If PostgreSQL
// has chosen the relay as the synchronous standby, that commit and all others wait until the walsender is gone.
type standbyGuard struct {
	cause atomic.Pointer[error]
}

// refusal returns why the guard has ended the stream, or nil.
func (g *standbyGuard) refusal() error {
	if cause := g.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// startGuard guards the stream until it is closed. application is the walsender's application_name.
func (s *Stream) startGuard(application string) {
	s.sql.guarding.Go(func() {
		for attempt := 1; guardBackoff.Wait(s.sql.ctx, attempt) == nil; {
			standbys, err := s.sql.readStandbys()
			if err != nil { // the probes and the visibility check report this connection's failures
				attempt++
				continue
			}
			attempt = 1
			if refusal := standbys.Refusal(application); refusal != nil {
				s.disconnect(refusal)
				return
			}
		}
	})
}

// disconnect ends the walsender, whatever the stream's owner is doing. PostgreSQL releases waiting commits
// only when it receives a status update, so those stop first.
func (s *Stream) disconnect(cause error) {
	s.guard.cause.Store(&cause)
	s.feedback.halt(cause)
	s.lease.revoke()
	if backoff.Sleep(s.sql.ctx, disconnectGrace) == nil {
		s.wire.Close() //nolint:errcheck // the owner may just have closed it
	}
}

func (c *sideConn) readStandbys() (standbys visibility.Standbys, _ error) {
	err := c.do(func(ctx context.Context, conn *pgx.Conn) error {
		row, err := c.queryServer(ctx, conn, "SELECT "+serverStateSQL)
		standbys = row.state.standbys
		return err
	})
	return standbys, err
}
