package relay

import (
	"context"
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/background"
	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

const (
	// behindInterval is how often the status is checked for the log.
	behindInterval = time.Second
	// behindLinger keeps a delay that hovers around ready.max-age from being logged again and again.
	behindLinger = 10 * time.Second
)

// logWhileBehind logs once when WAL is overdue, and once when the relay is ready again. It only reports, because
// a new connection would make PostgreSQL start its replay again. The returned function stops it and waits.
func (r *Relay) logWhileBehind(ctx context.Context) (stop func()) {
	return background.Start(ctx, func(ctx context.Context) {
		var behindAt time.Time // zero unless a delay is logged
		for backoff.Sleep(ctx, behindInterval) == nil {
			switch status := r.Status(); {
			case status.Behind != "":
				if behindAt.IsZero() {
					r.cfg.Log.Warn().Err(errors.New(status.Behind)).Msg("PostgreSQL is delaying new events")
				}
				behindAt = status.At
			case !behindAt.IsZero() && status.Ready && status.At.Sub(behindAt) >= behindLinger:
				behindAt = time.Time{}
				r.cfg.Log.Info().Msg("PostgreSQL no longer delays new events")
			}
		}
	})
}
