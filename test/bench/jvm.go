package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// A JVM compiles code only after it has run many times. At a few hundred events per second, Debezium would need many minutes
// to reach the cost of a long-running worker. So it gets bursts of events first, and then the workload itself, for which
// the JVM compiles some code again. Each stage lasts until the CPU time per event has stopped falling.
const (
	burstEvents  = 100_000
	fewestBursts = 12 // the cost can stay level for the first eight
	workloadStep = 5 * time.Second
	// jvmTimeout is for a run that includes this warm-up.
	jvmTimeout = 8 * time.Minute
)

// burstSQL commits each event by itself. The keys are not numbers, so the consumer ignores the records.
var burstSQL = fmt.Sprintf(`DO $$BEGIN FOR n IN 1..%d LOOP
	INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), 'type-00', 'warm-' || n, 'Changed', '%s');
	COMMIT;
END LOOP; END$$`, burstEvents, payload)

func (r *liveRun) warmWithBursts(ctx context.Context, _ result) error {
	return r.untilWarm(fewestBursts, burstEvents, func() error {
		if err := r.job.db.exec(ctx, burstSQL); err != nil {
			return err
		}
		if err := r.write(ctx, 1, 1); err != nil {
			return err
		}
		return r.awaitAll(ctx)
	})
}

func (r *liveRun) warmWithWorkload(ctx context.Context, _ result) error {
	events := rowsIn(workloadStep, r.rate)
	return r.untilWarm(0, events, func() error { return r.write(ctx, r.rate, events) })
}

// untilWarm repeats a step that writes so many events. It does nothing for the relay.
func (r *liveRun) untilWarm(fewestSteps, events int, step func() error) error {
	if !r.contender.reference {
		return nil
	}
	var costs []time.Duration
	for len(costs) < fewestSteps || !stoppedFalling(costs) {
		before, err := r.proc.CPU()
		if err != nil {
			return err
		}
		if err := step(); err != nil {
			return err
		}
		after, err := r.proc.CPU()
		if err != nil {
			return err
		}
		costs = append(costs, (after-before)/time.Duration(events))
	}
	r.job.db.lab.say("    warm-up, CPU per event in steps of %s events: %v", thousands(float64(events)), costs)
	return nil
}

// stoppedFalling reports that none of the last four steps was a tenth cheaper than all steps before them. Fewer steps would
// not show that, because the compiler's own work keeps the cost level for a while.
func stoppedFalling(costs []time.Duration) bool {
	earlier := len(costs) - 4
	return earlier > 0 && slices.Min(costs[earlier:]) >= slices.Min(costs[:earlier])*9/10
}

// jvmWarmUp is the short warm-up of the workloads that measure PostgreSQL's work, and not Debezium's.
const jvmWarmUp = 10 * time.Second

func (r *liveRun) warmUp(ctx context.Context, _ result) error {
	if !r.contender.reference {
		return nil
	}
	return r.write(ctx, r.rate, rowsIn(jvmWarmUp, r.rate))
}
