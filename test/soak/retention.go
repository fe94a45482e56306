package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// checkRetention is the oracle of a round with redrives: each committed event is in each relay's topic, or
// still in the table. It reads only the ledger, the outbox tables and Kafka.
func (r *round) checkRetention(ctx context.Context) error {
	deleted, err := r.deletedEvents(ctx)
	if err != nil {
		return err
	}
	for _, o := range r.outputs {
		if err := o.mustHold(ctx, deleted); err != nil {
			return fmt.Errorf("undelivered rows are no longer in the table: %w", err)
		}
	}
	return nil
}

// mustHold demands that the topics have the events now. A relay could still send a deleted row from the WAL, so it does not wait for them.
func (o *output) mustHold(ctx context.Context, events []judge.Committed) error {
	if len(o.events.Missing(events)) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	err := o.events.ReadAll(ctx)
	if missing := o.events.Missing(events); len(missing) > 0 {
		return errors.Join(fmt.Errorf("the relay with the topic %s has not delivered %d events, such as %s", o.deadLetterTopic, len(missing), missing[0].ID), err)
	}
	return nil
}

// deletedEvents returns the committed events that no outbox table has, with only their ids.
func (r *round) deletedEvents(ctx context.Context) (events []judge.Committed, _ error) {
	const columns = `SELECT id::text, aggregatetype::text FROM `
	d := r.plan.deployment
	var deleted map[string]bool
	err := r.withConn(ctx, func(conn *pgx.Conn) error {
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) (err error) {
			// To a snapshot from before a rewrite, the table is empty.
			if _, err := tx.Exec(ctx, `LOCK `+d.tableList()+` IN ACCESS SHARE MODE`); err != nil {
				return err
			}
			deleted, err = r.queryEventIDs(ctx, conn, columns+ledger+` EXCEPT `+columns+strings.Join(d.tables(), ` EXCEPT `+columns))
			return err
		})
	})
	for id := range deleted {
		events = append(events, judge.Committed{ID: id})
	}
	return events, err
}

// watchRetention checks a few times per second until ctx ends.
func (r *round) watchRetention(ctx context.Context) {
	for ctx.Err() == nil {
		if err := r.checkRetention(ctx); err != nil && ctx.Err() == nil {
			r.fail("%v", err)
			return
		}
		pause(ctx, 300*time.Millisecond)
	}
}

// pruneAndCheck gives the pruner the time to prove the newest rows, and checks what it has deleted.
func (r *round) pruneAndCheck(ctx context.Context, options ...string) (log string, _ error) {
	log, err := r.pruneOnce(ctx, 3*time.Second, options...)
	return log, errors.Join(err, r.checkRetention(ctx))
}

var unprovenRemedy = regexp.MustCompile(`"table":"public\.outbox".*"remedy":"-once (-assume\.relayed\.before) ([^"]+)"`)

// releaseAttachedRows follows the remedy in the pruner's log for the rows that an attached partition received
// before the pruner first saw it. It fails while the original partition has a dead letter, which needs no remedy.
func (r *round) releaseAttachedRows(ctx context.Context, log string) error {
	remedy := unprovenRemedy.FindStringSubmatch(log)
	if remedy == nil || !r.plan.draws(partitionsAdded) {
		return nil
	}
	var original map[string]bool
	err := r.withConn(ctx, func(conn *pgx.Conn) (err error) {
		original, err = r.queryEventIDs(ctx, conn, `SELECT id::text, aggregatetype::text FROM day_0`)
		return err
	})
	if err != nil {
		return err
	}
	if err := r.mustLackDeadLetters(original); err != nil {
		return err
	}
	r.note("releasing the rows of the attached partitions with %v", remedy[1:])
	_, err = r.pruneAndCheck(ctx, remedy[1:]...)
	return err
}

func (r *round) mustLackDeadLetters(kept map[string]bool) error {
	for _, record := range r.outputs[0].deadLetters.Records() {
		if kept[record.ID] {
			return fmt.Errorf("the row of %s is still in the table", record.ID)
		}
	}
	return nil
}

// mustPruneRedriven demands that the rows of the dead letters go after the last redrive. Otherwise,
// a pruner that keeps everything would pass.
func (r *round) mustPruneRedriven(ctx context.Context) {
	if err := r.relay.start(); err != nil { // it may have gaps to close
		r.fail("%v", err)
		return
	}
	defer r.mustStop(ctx)
	pruning, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	err := wait.Poll(pruning, 200*time.Millisecond, func(context.Context) error {
		log, err := r.pruneAndCheck(ctx)
		if err != nil {
			return err
		}
		if err := r.releaseAttachedRows(ctx, log); err != nil {
			return err
		}
		kept, err := r.remainingIDs(ctx)
		return errors.Join(err, r.mustLackDeadLetters(kept))
	})
	if err != nil {
		r.fail("resent dead letters are not pruned: %v", err)
	}
}
