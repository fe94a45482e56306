package relay

import (
	"context"

	"github.com/outbox-relay/outbox-relay/internal/base/background"
	"github.com/outbox-relay/outbox-relay/internal/engine/deadwatch"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

func (r *Relay) newDeadLetterWatcher() *deadwatch.Watcher {
	return deadwatch.New(deadwatch.Config{
		Dial:     r.cfg.Polling.Dial,
		Store:    progress.StoreOf(r.cfg.Polling).Tracking(r.dead),
		Tracker:  r.dead,
		Leads:    func() bool { return r.current.Load() != nil },
		Follows:  func() bool { return r.cfg.Errors.DeadLetters && r.Status().State == health.PhaseWaitingForSlot },
		IDColumn: r.cfg.Replication.EventID,
		Interval: deadwatch.Interval,
		Log:      r.cfg.Log,
	})
}

func (r *Relay) watchDeadLetters(ctx context.Context) (stop func()) {
	return background.Start(ctx, r.openDead.Run)
}

// StoreDeadLetters opens the dead letters of a resend, which stores no progress that could include them.
// It also works after ctx is done, because an interrupted resend has made its dead letters all the same.
func (r *Relay) StoreDeadLetters(ctx context.Context) error {
	return progress.StoreDeadLetters(context.WithoutCancel(ctx), r.cfg.Polling, r.dead)
}
