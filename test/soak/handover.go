package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// handoverKinds leave one of two relays without Kafka. The other must lead.
func handoverKinds() []*kind {
	uses := slices.Concat(relays, brokerLink)
	return []*kind{
		{name: "leader-without-kafka", alone: true, uses: uses, weight: 3, late: true, do: cutOffLeader},
		{name: "standby-without-kafka", alone: true, uses: uses, weight: 3, late: true, do: cutOffStandby},
	}
}

func awaitLog(ctx context.Context, proc *procs.Proc, match procs.Match) error {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	_, err := proc.WaitLog(ctx, 0, match)
	return err
}

var leads = procs.Field("message", "streaming")

// cutOffLeader breaks the links to the brokers, which a second relay bypasses, until that one has taken over.
func cutOffLeader(ctx context.Context, r *round, f fault) error {
	standby, err := r.launch("-bootstrap.servers", r.stand.kafka.Bootstrap())
	if err != nil {
		return fmt.Errorf("start a second relay: %w", err)
	}
	for _, link := range r.stand.toBrokers {
		if f.lot%2 == 0 {
			link.SetBoth(faultproxy.Faults{Stall: true})
		} else {
			link.Refuse(true)
			link.Cut(faultproxy.RST)
		}
	}
	if err := awaitLog(ctx, standby, leads); err != nil {
		r.fail("the relay that has Kafka did not take over: %v", err)
	}
	for _, link := range r.stand.toBrokers {
		link.Cut(faultproxy.RST) // unlike a network, a proxy would deliver what the former leader has withdrawn
		link.Heal()
	}
	pause(ctx, f.lasts)
	return r.relay.replace(standby)
}

// cutOffStandby restarts the leader while a relay without Kafka waits for the slot or lease.
func cutOffStandby(ctx context.Context, r *round, f fault) (err error) {
	nowhere, err := faultproxy.Listen("")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, nowhere.Close()) }()
	nowhere.Refuse(true)
	standby, err := r.launch("-bootstrap.servers", nowhere.Addr())
	if err != nil {
		return fmt.Errorf("start a second relay: %w", err)
	}
	defer func() { err = errors.Join(err, standby.Close()) }()
	if err := errors.Join(awaitLog(ctx, standby, procs.Regexp(letIn)), r.relay.kill()); err != nil {
		return err
	}
	pause(ctx, lease+f.lasts)
	if err := r.relay.start(); err != nil {
		return err
	}
	if err := awaitLog(ctx, r.relay.current(), leads); err != nil {
		r.fail("the relay that has Kafka did not lead again: %v; the other logged:\n%s", err, standby.Tail(10))
	}
	return nil
}
