package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// idleTime lets the server settle, so that only the relay's own writes remain.
const idleTime = 75 * time.Second

// idleShare says that one in so many of the rounds without a busy database or a scenario is idle. That is about one in 20 of all.
const idleShare = 15

// idleFaults need no concurrent writers.
var idleFaults = []string{
	"slot-dropped", "slot-recreated", "slot-invalidated", "slot-advanced", "slot-advanced-while-down",
	"slot-replaced-by-advanced-copy", "slot-replaced-by-advanced-copy-while-down",
	"pg-restart-fast", "pg-restart-immediate", "postmaster-kill", "walsender-terminate", "switchover", "synchronous-failover",
	"relay-kill", "relay-restart",
}

func (k *kind) followsIdleTime() bool { return slices.Contains(idleFaults, k.name) }

// drawsIdle has its own random stream, so the other rounds do not depend on it.
func drawsIdle(seed uint64) bool {
	const stream = 34
	return !drawsBusy(seed) && !drawsScenario(seed) && rand.New(rand.NewPCG(seed, stream)).IntN(idleShare) == 0
}

// idleSeeds returns the first n seeds, counting up from first, that draw an idle time.
func idleSeeds(first, n uint64) (seeds []uint64) {
	const triesPerSeed = 1000
	for i := uint64(0); i < n*triesPerSeed && uint64(len(seeds)) < n; i++ {
		if drawsIdle(first + i) {
			seeds = append(seeds, first+i)
		}
	}
	return seeds
}

// drawIdle draws one or two faults for a deployment that has been idle. A streaming relay runs with -slot.recover.
func (p *plan) drawIdle(r *rand.Rand, kinds []*kind) {
	p.idle, p.length = true, time.Duration(1200+r.IntN(1200))*time.Millisecond
	p.addFault(r, kinds)
	p.drawDeployment(r, where(kinds, func(k *kind) bool { return !k.action }))
}

// sufferAfterIdleTime writes the load, leaves the server idle, injects the faults, and then writes the load again.
func (r *round) sufferAfterIdleTime(ctx context.Context) error {
	if err := r.suffer(ctx, nil); err != nil {
		return err
	}
	r.stopPruner() // its transactions would keep the server from being idle
	if err := r.stayIdle(ctx); err != nil {
		r.fail("idle time: %v", err)
	}
	var faults sync.WaitGroup
	r.startFaults(ctx, r.plan.faults, &faults)
	faults.Wait()
	pruner, err := r.launchPruner()
	if err != nil {
		return fmt.Errorf("restart the pruner: %w", err)
	}
	stopped := r.pruner
	r.pruner = pruner
	return errors.Join(stopped.Close(), r.suffer(ctx, nil))
}

// stayIdle waits for idleTime, and logs how much WAL the server wrote at the end of it.
func (r *round) stayIdle(ctx context.Context) error {
	const lastPart = 10 * time.Second
	if err := r.exec(ctx, `VACUUM ANALYZE`); err != nil { // or autovacuum would do it in the idle time
		return err
	}
	r.note("the idle time begins")
	pause(ctx, idleTime-lastPart)
	var start string
	if err := query(ctx, r.stand.postgres, &start, `SELECT pg_current_wal_insert_lsn()::text`); err != nil {
		return err
	}
	pause(ctx, lastPart)
	var written int64
	if err := query(ctx, r.stand.postgres, &written, `SELECT (pg_current_wal_insert_lsn() - $1::text::pg_lsn)::int8`, start); err != nil {
		return err
	}
	r.note("the idle time is over; the server wrote %d bytes of WAL in its last %v", written, lastPart)
	return nil
}
