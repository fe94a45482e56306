package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// beginning is the order in which the parts of a round arrive after its setup.
type beginning []beginnings.Action

// drawBeginning takes the first step of each part from the seed's plan in test/beginnings. It leaves out the steps after
// which a relay may ask about existing rows or send duplicates, because the soak could then judge less.
func drawBeginning(seed uint64) (parts beginning) {
	wanted := beginning{beginnings.Write, beginnings.CreateSlot, beginnings.StartKafka, beginnings.StartRelay}
	for _, step := range beginnings.Draw(seed).Steps {
		if slices.Contains(wanted, step.Action) && !slices.Contains(parts, step.Action) {
			parts = append(parts, step.Action)
		}
	}
	return parts
}

func (b beginning) String() string {
	var parts []string
	for _, action := range b {
		parts = append(parts, string(action))
	}
	return strings.Join(parts, ", ")
}

// begin starts the round's parts, and returns when the relay streams. A light load runs until then.
func (r *round) begin(ctx context.Context) (err error) {
	config := r.load()
	config.RowsPerSecond, config.HugeShare = min(config.RowsPerSecond, 200), 0
	work := load.New(config)
	writing, stop := context.WithCancel(ctx)
	var writers errgroup.Group
	defer func() {
		stop()
		err = errors.Join(err, writers.Wait())
	}()

	r.refuseKafka(true)
	defer r.refuseKafka(false)
	// A streaming relay without slot recovery asks about the rows that are older than its slot, so the writers wait for the slot.
	// A deployment has its slot from the start.
	mayWrite := r.plan.polling || r.plan.deployment != nil
	var wantsToWrite, writes bool
	for _, action := range r.plan.beginning {
		r.note("beginning: %s", action)
		switch action {
		case beginnings.Write:
			wantsToWrite = !r.plan.redrives() // its second relay and its readers of dead letters start later
		case beginnings.StartKafka:
			r.refuseKafka(false)
		case beginnings.CreateSlot:
			if !mayWrite {
				err, mayWrite = r.exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, r.name), true
			}
		case beginnings.StartRelay:
			err, mayWrite = r.startFirstRelay(ctx), true
		}
		if err == nil && wantsToWrite && mayWrite && !writes {
			writes = true
			writers.Go(func() error { return work.Run(writing) })
			err = work.WaitRows(ctx, 1)
		}
		if err != nil {
			return err
		}
	}
	_, err = r.relay.current().WaitLog(ctx, 0, procs.Field("message", "streaming"))
	return err
}

// startFirstRelay waits for the slot, which the relay must create even while Kafka is unavailable.
func (r *round) startFirstRelay(ctx context.Context) error {
	if err := r.relay.start(); err != nil {
		return err
	}
	if _, err := r.relay.current().WaitAddr(ctx); err != nil || r.plan.polling {
		return err
	}
	return r.await(ctx, `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = current_database() AND confirmed_flush_lsn IS NOT NULL)`)
}

func (r *round) refuseKafka(refuse bool) {
	for _, link := range r.stand.toBrokers {
		link.Refuse(refuse)
	}
}
