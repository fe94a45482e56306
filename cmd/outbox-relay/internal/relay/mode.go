package relay

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// A relay starts in the mode that the progress table names, and changes by itself to the
// one that it was asked for, while events go on.

// openPolling waits until this process leads.
func (r *Relay) openPolling(ctx context.Context) (Source, int, error) {
	r.end = 0 // nothing waits in the WAL
	config := *r.cfg.Polling
	if r.cfg.Mode != polling.Polls { // it is for the WAL
		config.Before = false
	}
	s, err := polling.Open(ctx, config, leaseReporter{reporter{r}})
	if err != nil {
		return nil, 0, err
	}
	return s, 0, nil
}

var (
	errModeChanged  = errors.New("the mode has changed")
	errChangingMode = errors.New("changing the mode")
)

// ModeNow is how the outbox is relayed now, for a start, a check and -resend alike. noted says that the progress table
// names it; otherwise, and with an error, it is the mode that was asked for.
func (c *Config) ModeNow(ctx context.Context) (mode polling.Mode, noted bool, err error) {
	mode, err = polling.ModeOf(ctx, *c.Polling)
	return cmp.Or(mode, c.Mode), mode != polling.NoMode, err
}

// AfterPolling is how the slot is made when the mode changes: what was there before has been polled.
func (c *Config) AfterPolling() start.Config {
	config := c.Replication
	config.CreateSlot, config.Snapshot = true, start.NoData
	return config
}

// changeMode prepares the other mode beside a session, if it was asked for, and ends the
// session when its time has come. The caller must wait for it after ctx is done.
func (r *Relay) changeMode(ctx context.Context, s Source, end context.CancelCauseFunc) (wait func()) {
	source, polls := s.(*polling.Source)
	done := make(chan struct{})
	go func() {
		defer close(done)
		switch {
		case polls && r.cfg.Mode != polling.Polls:
			r.toReplication(ctx, source)
		case r.crossing != nil && r.cfg.Mode == polling.Polls:
			r.toPolling(ctx, end)
		}
	}()
	return func() { <-done }
}

// toReplication makes the slot, from which on the WAL has everything.
func (r *Relay) toReplication(ctx context.Context, source *polling.Source) {
	for {
		s, err := start.Open(ctx, r.cfg.AfterPolling(), new(start.Memory), changeReporter{reporter{r}})
		if err == nil {
			s.Close()
			source.HandOver()
			return
		}
		if ctx.Err() != nil {
			return
		}
		r.log.Error().Err(err).Msg("cannot change to -mode replication yet; the table is polled meanwhile")
		if await(ctx, time.After(changeRetry)) != nil {
			return
		}
	}
}

// changeRetry is how long to wait where somebody may have to grant something first.
const changeRetry = 5 * time.Second

// toPolling waits until the stream has brought what was begun before the poller can see
// all that follows.
func (r *Relay) toPolling(ctx context.Context, end context.CancelCauseFunc) {
	barrier, err := r.crossing.Leave(ctx, reporter{r}.WaitingToLeave)
	for err == nil && pglogrepl.LSN(r.received.Load()) < barrier {
		err = await(ctx, time.After(100*time.Millisecond))
	}
	if ctx.Err() != nil {
		return
	}
	if err == nil {
		err = errChangingMode
	}
	end(err)
}

// modeChanged notes the change after a session that has ended in good order for it. why
// is what has ended the reading of the WAL.
func (r *Relay) modeChanged(ctx context.Context, why error) error {
	if r.crossing != nil && !errors.Is(why, errChangingMode) {
		return why
	}
	r.leaving.Recovered()
	if r.crossing == nil { // the source has done it
		r.log.Info().Str("mode", string(polling.Streams)).Msg("mode changed")
		return errModeChanged
	}
	if err := r.crossing.Finish(ctx); err != nil {
		return err
	}
	r.log.Info().Str("mode", string(polling.Polls)).Msg("mode changed")
	r.log.Warn().Str("slot", r.cfg.Replication.Slot).Msg("the slot is not read any more and keeps WAL: drop it (SELECT pg_drop_replication_slot), unless the mode changes back soon")
	return errModeChanged
}

// changeReporter is for the slot that a change of the mode makes.
type changeReporter struct{ reporter }

// SlotCreated implements start.Reporter.
func (r changeReporter) SlotCreated(slot string, lsn pglogrepl.LSN, _ int64) {
	r.cfg.Metrics.slotCreated.Inc()
	r.log.Info().Str("slot", slot).Stringer("lsn", lsn).Msg("replication slot created for the change of the mode")
}
