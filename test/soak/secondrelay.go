package main

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// Unlike the standby, the second relay has its own slot.name and topics, and must deliver every event too.
// The pruner is not told about it.

// secondPrefix starts the names of its topics.
const secondPrefix = "second."

// secondTopics serve a round with one aggregate type and at most one tenant.
func secondTopics() []string {
	return []string{secondPrefix + load.Topic(commonType(0)), secondPrefix + load.Topic(commonType(mostTypes))}
}

func (r *round) secondName() string { return r.name + "_second" }

func (r *round) launchSecond(more ...string) (*procs.Proc, error) {
	options := []string{
		"-slot.name", r.secondName(), "-mode", r.plan.deployment.secondMode,
		"-route.topic.replacement", secondPrefix + load.Topic("${routedByValue}"),
		"-errors.deadletterqueue.topic.name", secondPrefix + commonDeadLetters,
	}
	if r.plan.transactional {
		options = append(options, "-transactional.id", r.secondName())
	}
	return r.launch(append(options, more...)...)
}

// startSecondRelay sets the relay up, starts it and reads its topics.
func (r *round) startSecondRelay(ctx context.Context) (err error) {
	if r.plan.deployment.secondMode == streamingMode {
		if err := r.exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, r.secondName()); err != nil {
			return err
		}
	}
	if err := r.setUpProgress(ctx, r.secondName()); err != nil {
		return err
	}
	if r.secondConsumer, err = r.readEmptied(ctx, r.adjust, secondTopics()...); err != nil {
		return err
	}
	if err := r.addOutput(ctx, r.second, r.secondConsumer, secondPrefix+commonDeadLetters); err != nil {
		return err
	}
	return r.second.start()
}

// stopSecondRelay keeps the relay down for longer than the retention.
func stopSecondRelay(ctx context.Context, r *round, f fault) (err error) {
	if f.kills() {
		err = r.second.kill()
	} else {
		_, err = r.second.stop(context.WithoutCancel(ctx))
	}
	if err != nil {
		return err
	}
	pause(ctx, f.lasts)
	_, err = r.pruneAndCheck(ctx)
	return errors.Join(err, r.second.start())
}

// judgeSecondRelay compares its topics with the ledger.
func (r *round) judgeSecondRelay(ctx context.Context, rows []judge.Committed) {
	if err := errors.Join(r.secondConsumer.WaitFor(ctx, rows), r.secondConsumer.ReadAll(ctx)); err != nil {
		r.fail("second relay: %v", err)
	}
	records := r.secondConsumer.Records()
	report := judge.Judge(rows, records)
	if repairs := r.outputs[1].allowForRedrives(&report, rows); r.plan.transactional && report.Repeats() > repairs {
		r.fail("second relay: duplicates despite transactions, of which %d follow a dead letter: %v", repairs, report)
	}
	if err := report.AtLeastOnce(); err != nil {
		r.fail("second relay: %v", err)
	}
	if stale := judge.StaleKeys(rows, records); len(stale) > 0 {
		r.fail("second relay: %d keys do not end on their newest event, such as %q", len(stale), stale[0])
	}
}
