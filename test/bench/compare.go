package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// runTimeout is for one run of one contender; the slowest take half a minute.
const runTimeout = 90 * time.Second

// brokerWarmUps precede the first backlog. Until its JVM has compiled the hot code, the broker needs three times the CPU.
const brokerWarmUps = 4

// repetitions are the numbers of runs in a comparison.
type repetitions struct {
	rounds          int
	referenceRounds int // the reference programs take part only in that many of them
}

var singleRound = repetitions{rounds: 1, referenceRounds: 1}

// trial says who is compared, and how often.
type trial struct {
	repetitions
	contenders []contender
	rows       int           // of the backlog, if they share one
	warmUps    int           // unrecorded runs of the first contender
	timeout    time.Duration // of one run; defaults to runTimeout
}

// compare runs each contender once per round, in rotating order. A failed run is reported, and the others continue. A
// contender that timed out is not run again.
func (l *lab) compare(ctx context.Context, t trial, run func(context.Context, contender) (result, error)) (*board, error) {
	if l.programs != nil {
		others := slices.DeleteFunc(slices.Clone(t.contenders[1:]), func(c contender) bool { return !l.programs.MatchString(c.name) })
		t.contenders = append(t.contenders[:1:1], others...)
	}
	b := &board{Rows: t.rows, Runs: map[string][]result{}}
	for _, c := range t.contenders {
		b.Names = append(b.Names, c.name)
		b.Runs[c.name] = make([]result, t.rounds)
	}
	var errs []error
	timedOut := map[string]bool{}
	once := func(label string, c contender) result {
		if timedOut[c.name] || ctx.Err() != nil {
			return nil
		}
		timeout := cmp.Or(t.timeout, runTimeout)
		bounded, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
		defer cancel()
		r, err := run(bounded, c)
		if err != nil {
			timedOut[c.name] = bounded.Err() != nil
			errs = append(errs, fmt.Errorf("%s, %s: %w", label, c.name, err))
			l.say("  %s, %s: failed", label, c.name)
			return nil
		}
		l.say("  %s, %s: %s", label, c.name, r)
		return r
	}
	for _, c := range l.warmUps(t) {
		once("warm-up", c)
	}
	for round := range t.rounds {
		for turn := range t.contenders {
			if c := t.contenders[(round+turn)%len(t.contenders)]; !c.reference || round < t.referenceRounds {
				b.Runs[c.name][round] = once(fmt.Sprint("round ", round+1), c)
			}
		}
	}
	return b, errors.Join(append(errs, context.Cause(ctx))...)
}

// warmUps returns the runs that precede a trial. The broker JIT-compiles other code for each kind of load, including transactions.
func (l *lab) warmUps(t trial) []contender {
	if t.warmUps == 0 || t.rounds == 1 {
		return nil
	}
	if !l.warm {
		t.warmUps, l.warm = max(t.warmUps, brokerWarmUps), true
	}
	var list []contender
	for range t.warmUps {
		list = append(list, t.contenders[0])
	}
	for _, c := range t.contenders {
		if c.transactional {
			list = append(list, c)
		}
	}
	return list
}
