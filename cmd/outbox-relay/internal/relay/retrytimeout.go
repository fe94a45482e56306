package relay

import (
	"context"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/backoff"
)

// enforceRetryTimeout stops the relay when the producer has been retrying for errors.retry.timeout. Unacknowledged
// events are sent again after a restart.
func (s *session) enforceRetryTimeout(ctx context.Context) {
	for s.cfg.RetryTimeout > 0 && backoff.Sleep(ctx, 100*time.Millisecond) == nil {
		status := s.cfg.Producer.Status()
		if !status.RetryingSince.IsZero() && time.Since(status.RetryingSince) >= s.cfg.RetryTimeout {
			s.abort(pipeline.Fatal(fmt.Errorf("errors.retry.timeout expired after %s: %s", s.cfg.RetryTimeout, status.LastError)))
		}
	}
}
