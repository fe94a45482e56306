package relay

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// behindInterval is how often the status is checked for the log.
const behindInterval = time.Second

// logWhileBehind logs once when WAL is overdue, and once when the relay is ready again. It only reports, because
// a new connection would make PostgreSQL start its replay again. The returned function stops it and waits.
func (r *Relay) logWhileBehind(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for logged := false; backoff.Sleep(ctx, behindInterval) == nil; {
			switch status := r.Status(); {
			case !logged && status.Behind != "":
				logged = true
				r.cfg.Log.Warn().Err(errors.New(status.Behind)).Msg("PostgreSQL is delaying new events")
			case logged && status.Ready:
				logged = false
				r.cfg.Log.Info().Msg("PostgreSQL no longer delays new events")
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
