package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// synchronousKinds make commits wait for a standby server. Their events are then in the WAL, but must not be in Kafka.
func synchronousKinds() []*kind {
	return []*kind{
		{name: "synchronous-standby-absent", uses: database, weight: 4, late: true, synchronous: true, do: stallCommits},
		{name: "synchronous-failover", alone: true, uses: append(append([]string{}, database...), catalog...),
			weight: 4, late: true, synchronous: true, do: failOverSynchronously},
	}
}

const synchronousName = "soak_standby"

func (s *stand) requireStandby(ctx context.Context, name string) error {
	return s.postgres.Exec(ctx, `ALTER SYSTEM SET synchronous_standby_names = '`+name+`'`, reloadSQL)
}

// learnStandby is how long a relay may need to notice the first synchronous standby while events flow.
const learnStandby = 1500 * time.Millisecond

// addStandby keeps the link to PostgreSQL good until the relay knows of the standby. A relay that knows of none
// sends events if its check is slow, as documented. Afterwards, it must hold them whatever happens to the link.
func (r *round) addStandby(ctx context.Context) error {
	r.databaseLink.Lock()
	defer r.databaseLink.Unlock()
	err := r.stand.requireStandby(ctx, synchronousName)
	if r.plan.has((*kind).usesDatabaseLink) {
		pause(ctx, learnStandby)
	}
	return err
}

func (k *kind) usesDatabaseLink() bool { return slices.Equal(k.uses, databaseLink) }

// stallCommits requires a standby that does not exist, and looks for invisible events before it releases the commits.
func stallCommits(ctx context.Context, r *round, f fault) (err error) {
	if err := r.addStandby(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.stand.requireStandby(context.WithoutCancel(ctx), "")) }()
	pause(ctx, 2*f.lasts)
	records := r.consumer.Records()
	if early := judge.Judge(r.committed(ctx), records).Foreign; len(early) > 0 {
		r.fail("%d events were sent before their transaction was visible, such as %s", len(early), early[0].ID)
	}
	return nil
}

// failOverSynchronously cuts off the synchronous standby, crashes the primary and promotes the standby. The commits that
// were waiting are gone, so the judge finds any event of theirs foreign.
func failOverSynchronously(ctx context.Context, r *round, f fault) (err error) {
	s := r.stand.postgres
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), historyTimeout)
	defer cancel()
	link, err := faultproxy.ListenWide(fmt.Sprintf("127.0.0.1:%d", s.Port()))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, link.Close()) }()
	standby, err := r.startStandby(ctx, "postgres://postgres@"+link.Addr()+"?application_name="+synchronousName)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, standby.Close()) }()
	if err := r.synchronize(ctx, standby); err != nil {
		return errors.Join(err, r.stand.requireStandby(ctx, ""))
	}
	link.SetBoth(faultproxy.Faults{Delay: time.Duration(f.lot%20) * time.Millisecond})
	pause(ctx, f.lasts)
	link.SetBoth(faultproxy.Faults{Stall: true})
	pause(ctx, f.lasts)
	if err := errors.Join(s.Stop(ctx, pgserver.Immediate), standby.Stop(ctx, pgserver.Fast)); err != nil {
		return fmt.Errorf("stop both servers: %w", err)
	}
	if err := errors.Join(s.Exchange(standby), s.Start(ctx)); err != nil { // Exchange also restores the settings
		return err
	}
	r.note("promoting the synchronous standby")
	return query(ctx, s, new(bool), `SELECT pg_promote()`)
}

// synchronize returns when the standby has every transaction that is visible, now and later.
func (r *round) synchronize(ctx context.Context, standby *pgserver.Server) error {
	if err := r.addStandby(ctx); err != nil {
		return err
	}
	err := wait.Poll(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		return query(ctx, r.stand.postgres, new(int), `SELECT pid FROM pg_stat_replication WHERE sync_state = 'sync'`)
	})
	if err != nil {
		return fmt.Errorf("wait until the standby is synchronous: %w", err)
	}
	return follow(ctx, standby, r.stand.postgres)
}
