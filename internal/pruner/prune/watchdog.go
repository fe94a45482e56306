package prune

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

const (
	// probeInterval is how often the pruner checks on a transaction that has not finished.
	probeInterval = 5 * time.Second
	probeTimeout  = 10 * time.Second
)

var errBackendGone = errors.New("the server is no longer executing the pruner's statement")

// watch cancels the returned context if the server has stopped working for this connection. A statement
// may legitimately take minutes, so a deadline alone would leave the pruner ready for that long.
//
// Behind a pooler it does nothing: the backend is unknown, and the probe could wait for the one that is in use.
func (s *session) watch(ctx context.Context) (watched context.Context, stop func()) {
	if !pgsession.Direct(s.conn.PgConn()) {
		return ctx, func() {}
	}
	pid := s.conn.PgConn().PID()
	watched, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for backoff.Sleep(watched, probeInterval) == nil {
			if err := s.probe(watched, pid); err != nil {
				cancel(err)
			}
		}
	}()
	return watched, func() {
		cancel(nil)
		<-done
	}
}

// probe looks for the backend over a second connection. An idle one has long sent its result, or never got the statement.
func (s *session) probe(ctx context.Context, pid uint32) error {
	working, err := pgsession.Query(ctx, s.cfg.Connect, probeTimeout, func(ctx context.Context, conn *pgx.Conn) (working bool, err error) {
		err = conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_catalog.pg_stat_activity
			WHERE pid = $1::int8 AND (state = 'idle' AND state_change < now() - $2::interval) IS NOT TRUE)`, int64(pid), probeInterval).Scan(&working)
		return working, err
	})
	switch {
	case err == nil && !working:
		return errBackendGone
	case errors.Is(err, context.DeadlineExceeded) || pgconn.Timeout(err):
		return fmt.Errorf("a second connection gets no response either: %w", err)
	}
	return nil // any other error, such as a connection limit, is a sign of life
}
