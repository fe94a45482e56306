package relay

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
)

func TestOnlyAnOverdueCheckOfKafkaIsAProblem(t *testing.T) {
	t.Parallel()
	for latency, want := range map[time.Duration]error{pingOverdue - time.Second: nil, pingOverdue + time.Second: errPingOverdue} {
		synctest.Test(t, func(t *testing.T) {
			w := newStandbyWatch()
			w.set(nil)
			err := w.check(t.Context(), func(ctx context.Context) error { return backoff.Sleep(ctx, latency) }, logging.NewRepeated(zerolog.Nop(), "", ""))
			if meanwhile := w.kafkaProblem(); err != nil || !errors.Is(meanwhile, want) {
				t.Errorf("after %s, the result is %v, and the problem %v", latency, err, meanwhile)
			}
		})
	}
}
