package checkpoint

import (
	"context"
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// resumeTimeout bounds how long a stream runs without a connection for its progress. Meanwhile it
// confirms nothing, so the slot retains WAL, and a restart would duplicate all of its events.
const resumeTimeout = 10 * time.Minute

// resume replaces the connection that a step has lost with the given error. It returns that error if the session must end.
//
// A new session needs several logins, so ending this one while they fail would stop a healthy stream. If the server is
// gone, the stream notices that itself, which ends ctx. The next step repeats the interrupted one. If that had committed
// a checkpoint unseen, the row's version differs, which ends the session.
func (s *Session) resume(ctx context.Context, lost error) error {
	ctx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	for attempt := 1; ctx.Err() == nil; attempt++ {
		err := s.db.reconnect(ctx)
		switch {
		case err == nil:
			s.cfg.Log.Info().AnErr("cause", lost).Msg("replaced the connection that stores the progress")
			return nil
		case errors.Is(err, errOtherServer), sqlstate.Is(err, sqlstate.CannotConnectNow): // a server that shuts down waits for the stream
			return lost
		}
		if backoff.Sleep(ctx, retryEvery) != nil {
			break
		}
		if attempt == 1 { // only now has the stream outlived the connection
			s.cfg.Log.Warn().Err(err).AnErr("cause", lost).
				Msg("lost the connection that stores the progress; events are still relayed, and WAL is retained meanwhile")
		}
	}
	return lost
}
