package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// mayNeedSnapshot reports whether a polling relay's only table was replaced before its switch to replication had created a slot.
// The only progress row is then new, so the relay cannot tell this from a lost slot, and asks for a snapshot.
// In any other round, that advice is a failure.
func (r *round) mayNeedSnapshot() bool {
	replacesOnlyTable := r.plan.deployment.tenants == 0 && r.plan.has(func(k *kind) bool { return k.replaces })
	return replacesOnlyTable && r.plan.polling && !r.polls.Load() && r.logged("replication slot created") == 0
}

// snapshotOptions returns the options with which a relay that has exited asks for a snapshot, or nil.
func (r *round) snapshotOptions(ctx context.Context) ([]string, error) {
	for _, one := range r.relays() {
		if one.current().Running() {
			continue
		}
		code, err := one.current().Wait(ctx)
		if err != nil {
			return nil, err
		}
		text := one.lastError()
		message, err := printed.Parse(text)
		if err != nil {
			return nil, err
		}
		if step, found := message.Choose("A snapshot resends"); found && code == exitOperator {
			r.note("exit: %s", text)
			return strings.Fields(strings.Join(step.All(printed.StartOptions), " ")), nil
		}
	}
	return nil, nil
}

// followSnapshotAdvice takes the printed steps for a missing slot, if a relay has exited with them. The caller restarts the relays.
func (r *round) followSnapshotAdvice(ctx context.Context) (followed bool, _ error) {
	options, err := r.snapshotOptions(ctx)
	if err != nil || len(options) == 0 {
		return false, err
	}
	if err := r.await(ctx, `SELECT bool_and(fresh) FROM outbox_relay`); err != nil {
		return false, fmt.Errorf("a relay may ask for a snapshot only before it has polled the new table: %w", err)
	}
	r.note("operator: start once with %s", strings.Join(options, " "))
	r.stopPruner()
	r.note("last lines of the stopped pruner:\n%s", r.pruner.Tail(100))
	if err := r.pruner.Close(); err != nil {
		return false, err
	}
	for _, one := range r.relays() {
		code, err := one.stop(ctx)
		if err != nil {
			return false, err
		}
		if code != 0 && !r.awaitsOperator(code) {
			return false, fmt.Errorf("a relay exited with code %d; last lines:\n%s", code, one.current().Tail(10))
		}
	}
	if err := r.streamOnce(ctx, options); err != nil {
		return false, err
	}
	pruner, err := r.launchPruner()
	if err != nil {
		return false, err
	}
	r.pruner = pruner
	return true, nil
}

// streamOnce runs the relay with more options until it reads a slot.
func (r *round) streamOnce(ctx context.Context, options []string) error {
	proc, err := r.launch(options...)
	if err != nil {
		return err
	}
	r.relay.add(proc)
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	if _, err := proc.WaitLog(ctx, 0, procs.All(procs.Field("message", "streaming"), procs.Contains("confirmed_lsn"))); err != nil {
		return err
	}
	code, err := r.relay.stop(ctx)
	if err == nil && code != 0 {
		err = fmt.Errorf("exit code %d after SIGTERM; last lines:\n%s", code, proc.Tail(10))
	}
	return err
}
