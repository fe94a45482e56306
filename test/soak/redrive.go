package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// In a round with redrives, some events of the ordinary keys exceed the relays' -max.request.size, and a redrive
// raises that limit. A dead letter does not count as delivered there.
const (
	relayRequestSize   = 20_000
	redriveRequestSize = 1_000_000
)

func (p *plan) redrives() bool { return p.has(func(k *kind) bool { return k.redrives }) }

// drawRedrives makes a few events too large, or so many that the relay must join the ranges of their positions.
func (p *plan) drawRedrives(r *rand.Rand) {
	d := p.deployment
	p.types, p.late, d.tenants, d.deadLetters = 1, false, min(d.tenants, 1), false
	p.load.RowsPerSecond, p.load.HugeShare, p.load.LargestPayload = min(p.load.RowsPerSecond, 300), 0, 0
	d.oversizedEvery = []int{100, 25, 6}[r.IntN(3)]
	p.options = append(p.options, "-max.request.size", fmt.Sprint(relayRequestSize))
	d.deadLettersExpire = r.IntN(2) == 0
	if p.draws(secondRelayDown) {
		if d.secondMode = polling; d.recover && r.IntN(2) == 0 {
			d.secondMode = streamingMode
		}
	}
}

// oversizeEventsSQL pads some events of the load before the ledger copies them. Only those have the member pad.
// It reads no other column, because actions change their types.
func (d *deployment) oversizeEventsSQL() string {
	return fmt.Sprintf(`CREATE FUNCTION oversize() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF NEW.payload ? 'pad' AND random() * %d < 1 THEN
				NEW.payload = NEW.payload || jsonb_build_object('pad', repeat('x', %d));
			END IF;
			RETURN NEW; END $$;
		CREATE TRIGGER oversize BEFORE INSERT ON outbox FOR EACH ROW EXECUTE FUNCTION oversize()`, d.oversizedEvery, relayRequestSize)
}

// output is what one relay has written to Kafka.
type output struct {
	relay           *relay
	events          *judge.Consumer
	deadLetters     *judge.Consumer // under the ids of their events
	deadLetterTopic string
}

func (r *round) addOutput(ctx context.Context, from *relay, events *judge.Consumer, deadLetterTopic string) error {
	asEvent := func(kept *judge.Record, _ *kgo.Record) { kept.ID = eventID(load.Topic(r.types[0]), kept.ID) }
	deadLetters, err := r.readEmptied(ctx, asEvent, deadLetterTopic)
	if err == nil {
		r.outputs = append(r.outputs, &output{relay: from, events: events, deadLetters: deadLetters, deadLetterTopic: deadLetterTopic})
	}
	return err
}

// redrive runs -resend dead-letters, and kills it after a time limit.
func (r *round) redrive(ctx context.Context, o *output, limit time.Duration) error {
	proc, err := o.relay.launch("-resend", "dead-letters", "-resend.confirm", "-max.request.size", fmt.Sprint(redriveRequestSize))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	code, err := proc.Wait(ctx)
	if code != 0 && err == nil {
		err = fmt.Errorf("exit code %d; last lines:\n%s", code, proc.Tail(5))
	}
	r.note("redrive of %s:\n%s", o.deadLetterTopic, proc.Stdout())
	return errors.Join(err, proc.Close())
}

// redriveUnderLoad redrives beside the writers, the pruner and the other faults, and sometimes kills the
// command midway. It may fail, but must leave nothing that the last redrive cannot repair.
func redriveUnderLoad(ctx context.Context, r *round, f fault) error {
	random := f.random()
	for range 1 + random.IntN(2) {
		pause(ctx, f.lasts/2)
		limit := longestWait
		if random.IntN(3) == 0 {
			limit = f.lasts / 2
		}
		if err := r.redrive(ctx, r.outputs[random.IntN(len(r.outputs))], limit); err != nil {
			r.note("the redrive did not complete: %v", err)
		}
	}
	return nil
}

// writeLastDeadLetter leaves a dead letter between two events of its key, whatever the load has drawn.
// The event of another key follows, because a checkpoint keeps the newest row anyway.
func (r *round) writeLastDeadLetter(ctx context.Context) error {
	return r.exec(ctx, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
		SELECT $1, key || pg_current_xact_id(), 'Changed', jsonb_build_object('version', version, 'filler', repeat('x', size))
		FROM (VALUES ('dead ', 1, 0), ('dead ', 2, $2::int), ('dead ', 3, 0), ('newest ', 1, 0)) events(key, version, size)`, r.types[0], relayRequestSize)
}

// lastRedrive lets the pruner delete all that it can, and then redrives once for each relay, which must succeed.
func (r *round) lastRedrive(ctx context.Context) error {
	if err := r.writeLastDeadLetter(ctx); err != nil {
		return err
	}
	if err := r.awaitHandled(ctx); err != nil {
		return err
	}
	if _, err := r.pruneAndCheck(ctx); err != nil {
		return err
	}
	for _, o := range r.outputs {
		_, count := o.deadLetters.Count()
		if r.redriven += count; count == 0 {
			return fmt.Errorf("%s has no dead letter", o.deadLetterTopic)
		}
		if r.plan.deployment.deadLettersExpire {
			if _, err := r.emptyTopics(ctx, o.deadLetterTopic); err != nil {
				return err
			}
		}
		if err := r.redrive(ctx, o, arriveTimeout); err != nil {
			return fmt.Errorf("the last redrive of %s: %w", o.deadLetterTopic, err)
		}
		if err := o.mustHold(ctx, r.committed(ctx)); err != nil {
			return fmt.Errorf("after a successful redrive: %w", err)
		}
	}
	return nil
}

// awaitHandled waits until each relay has sent every event or its dead letter, and has recorded that.
func (r *round) awaitHandled(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	rows := r.committed(ctx)
	return wait.Poll(ctx, 100*time.Millisecond, func(ctx context.Context) error {
		for _, o := range r.outputs {
			if missing := o.deadLetters.Missing(o.events.Missing(rows)); len(missing) > 0 {
				return fmt.Errorf("%d events are neither in their topic nor in %s, such as %s", len(missing), o.deadLetterTopic, missing[0].ID)
			}
		}
		return errors.Join(r.checkMode(ctx), r.awaitRecorded(ctx, "outbox"))
	})
}

// allowForRedrives accepts that a dead letter arrives after newer events of its key. It returns the number
// of duplicates that redrives explain: those of a dead letter, and of the later events of its key.
func (o *output) allowForRedrives(report *judge.Report, rows []judge.Committed) (duplicates int) {
	ordinary := ids(o.deadLetters.Missing(rows))
	report.Inversions = slices.DeleteFunc(report.Inversions, func(i judge.Inversion) bool { return !ordinary[i.Earlier.ID] })
	dead := slices.DeleteFunc(slices.Clone(rows), func(row judge.Committed) bool { return ordinary[row.ID] })
	resent := map[string]bool{}
	for _, row := range rows {
		resent[row.ID] = slices.ContainsFunc(dead, func(d judge.Committed) bool {
			return d.Topic == row.Topic && d.Key == row.Key && d.Seq <= row.Seq
		})
	}
	for _, repeat := range report.Repeated {
		if resent[repeat.ID] {
			duplicates += repeat.Times - 1
		}
	}
	return duplicates
}
