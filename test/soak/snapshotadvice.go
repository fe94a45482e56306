package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// replacedBeforeFirstSlot reports whether a polling relay's only table was replaced before its switch to replication had created a slot.
// The only progress row is then new, so the relay cannot tell this from a lost slot, and asks for a snapshot.
func (r *round) replacedBeforeFirstSlot() bool {
	replacesOnlyTable := r.plan.deployment.tenants == 0 && r.plan.has(func(k *kind) bool { return k.replaces })
	return replacesOnlyTable && r.plan.polling && !r.polls.Load() && r.logged("replication slot created") == 0
}

// acceptsSlot reports whether a repair accepts a slot that was moved. That statement is only one step of a procedure:
// without the snapshot that follows it, the slot's events would overtake those that the slot has skipped.
func acceptsSlot(repair string) bool {
	return strings.HasPrefix(repair, "UPDATE ") && strings.Contains(repair, " SET slot_seen = NULL")
}

// snapshotAdvice is a printed procedure that takes a snapshot.
type snapshotAdvice struct {
	statements []string // to run first
	options    []string // for one start
}

// parseSnapshotAdvice returns the steps of an error up to its snapshot, if it has one.
func parseSnapshotAdvice(text string) (advice snapshotAdvice, found bool, _ error) {
	message, err := printed.Parse(text)
	if err != nil {
		return snapshotAdvice{}, false, err
	}
	for _, step := range message.Steps {
		advice.statements = append(advice.statements, step.All(printed.Statement)...)
		advice.options = strings.Fields(strings.Join(step.All(printed.StartOptions), " "))
		if slices.Contains(advice.options, "-snapshot.mode") {
			return advice, true, nil
		}
	}
	return snapshotAdvice{}, false, nil
}

// findSnapshotAdvice returns the advice of a relay that has exited with code 3 and asks for a snapshot.
func (r *round) findSnapshotAdvice(ctx context.Context) (_ snapshotAdvice, found bool, _ error) {
	for _, one := range r.relays() {
		if one.current().Running() {
			continue
		}
		code, err := one.current().Wait(ctx)
		if err != nil {
			return snapshotAdvice{}, false, err
		}
		text := one.lastError()
		advice, found, err := parseSnapshotAdvice(text)
		if err != nil {
			return snapshotAdvice{}, false, err
		}
		if found && code == exitOperator {
			r.note("exit: %s", text)
			return advice, true, nil
		}
	}
	return snapshotAdvice{}, false, nil
}

// followSnapshotAdvice takes the printed steps for a moved slot, or for a missing one after a replaced table. In any other case,
// a request for a snapshot fails the round. repairs are what the operator would run otherwise. The caller restarts the relays.
func (r *round) followSnapshotAdvice(ctx context.Context, repairs []string) (followed bool, _ error) {
	moved := slices.ContainsFunc(repairs, acceptsSlot)
	replaced := len(repairs) == 0 && r.replacedBeforeFirstSlot()
	if !moved && !replaced {
		return false, nil
	}
	advice, found, err := r.findSnapshotAdvice(ctx)
	if err != nil || !found {
		return false, err
	}
	if moved && !r.plan.has(func(k *kind) bool { return k.blocksRecovery }) {
		return false, errors.New("a relay has refused to recover a moved slot, although no action has removed rows or reused positions")
	}
	if replaced {
		if err := r.await(ctx, `SELECT bool_and(fresh) FROM outbox_relay`); err != nil {
			return false, fmt.Errorf("a relay may ask for a snapshot only before it has polled the new table: %w", err)
		}
	}
	return true, r.takeSnapshot(ctx, advice)
}

// takeSnapshot stops both relays first, as the manual recovery does. One that kept running could take the slot before the snapshot.
func (r *round) takeSnapshot(ctx context.Context, advice snapshotAdvice) error {
	r.stopPruner()
	r.note("last lines of the stopped pruner:\n%s", r.pruner.Tail(100))
	if err := r.pruner.Close(); err != nil {
		return err
	}
	for _, one := range r.relays() {
		code, err := one.stop(ctx)
		if err != nil {
			return err
		}
		if code != 0 && !r.awaitsOperator(code) {
			return fmt.Errorf("a relay exited with code %d; last lines:\n%s", code, one.current().Tail(10))
		}
	}
	// The snapshot excuses only the duplicates that follow.
	if report := judge.Judge(r.committed(ctx), r.consumer.Records()); r.exactlyOnce() && report.Repeats() > 0 {
		return fmt.Errorf("duplicates despite transactions, before the snapshot: %v", report)
	}
	for _, statement := range advice.statements {
		r.note("operator: %s", statement)
		if out, err := r.execute(ctx, statement); err != nil {
			return fmt.Errorf("execute the advice %s: %w\n%s", statement, err, out)
		}
	}
	r.note("operator: start once with %s", strings.Join(advice.options, " "))
	r.tookSnapshot = true
	if err := r.streamOnce(ctx, advice.options); err != nil {
		return err
	}
	pruner, err := r.launchPruner()
	if err != nil {
		return err
	}
	r.pruner = pruner
	return nil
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
