package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// loseSlot measures how soon a running relay delivers again when PostgreSQL returns from an outage without the slot.
func loseSlot(ctx context.Context, l *lab, reps repetitions) (*board, error) {
	const rate = 500
	plan := trial{contenders: []contender{l.streaming()}, repetitions: reps}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		return l.withTraffic(ctx, c, rate, func(r *liveRun) (result, error) { return r.measure(ctx, r.begin, r.run, r.loseSlot) })
	})
}

func (r *liveRun) loseSlot(ctx context.Context, found result) error {
	mark := r.proc.Mark()
	if err := r.job.db.lab.restartWithout(ctx, r.job.slot); err != nil {
		return err
	}
	back := r.now()
	err := r.whileWriting(ctx, func() error {
		if _, err := r.proc.WaitLog(ctx, mark, procs.Contains("slot recovery complete")); err != nil {
			return err
		}
		found[streamsAgain] = seconds(r.now() - back)
		return nil
	})
	found[resumed] = seconds(r.firstSentAfter(back) - back)
	return err
}

// restartWithout stops PostgreSQL, deletes a slot, and returns as soon as the server accepts connections again. The outage
// is long enough for the relay to reach its longest backoff.
func (l *lab) restartWithout(ctx context.Context, slot string) error {
	err := errors.Join(l.postgres.Stop(ctx, pgserver.Fast), os.RemoveAll(filepath.Join(l.postgres.DataDir(), "pg_replslot", slot)))
	select {
	case <-time.After(l.outage):
	case <-ctx.Done():
	}
	return errors.Join(err, l.postgres.Start(context.WithoutCancel(ctx))) // later comparisons need the server
}
