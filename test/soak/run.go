package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// config is the command line.
type config struct {
	seeds        []uint64 // one for each round
	transactions transactions
	logs         bool
	race         bool
	only         string
	mode         string
}

// transactions says which rounds use -transactional.id.
type transactions string

const (
	never    transactions = "never"
	always   transactions = "always"
	oddSeeds transactions = "odd"
)

// run does all rounds and prints the sum. It answers whether all went well; an error is one of the harness.
func (c config) run(ctx context.Context) (ok bool, err error) {
	kinds, err := c.kinds()
	if err != nil {
		return false, err
	}
	began := time.Now()
	s, err := newStand(ctx, c.race)
	defer func() { err = errors.Join(err, s.close()) }()
	if err != nil {
		return false, err
	}
	fmt.Printf("PostgreSQL %d and %d Kafka brokers are up after %v; first seed %d\n", s.postgres.Major(), replicas, since(began), c.seeds[0])
	var sum tally
	began = time.Now()
	for i := range c.seeds {
		if err = c.round(ctx, s, i, kinds, &sum); err != nil {
			break
		}
	}
	if sum.rounds > 0 {
		fmt.Printf("%.1f s a round; failed seeds: %v\n", time.Since(began).Seconds()/float64(sum.rounds), sum.failed)
	}
	fmt.Println(sum.coverage())
	fmt.Println(&sum)
	return err == nil && len(sum.failed) == 0, err
}

// kinds are the faults to draw from.
func (c config) kinds() ([]*kind, error) {
	only, err := regexp.Compile(c.only)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	kinds := slices.DeleteFunc(allKinds(), func(k *kind) bool {
		return !only.MatchString(k.name) || c.mode != "" && !k.fits(c.mode == polling)
	})
	switch {
	case len(kinds) == 0:
		return nil, fmt.Errorf("-only %s: matches no kind of fault of this mode", c.only)
	case c.mode != "" && c.mode != polling && c.mode != "replication":
		return nil, fmt.Errorf("-mode %s: is neither polling nor replication", c.mode)
	}
	return kinds, nil
}

// round does round i and prints a line about it.
func (c config) round(ctx context.Context, s *stand, i int, kinds []*kind, sum *tally) error {
	p := draw(c.seeds[i], kinds, c.mode)
	p.transactional = c.transactions == always || c.transactions == oddSeeds && p.seed%2 == 1
	r := newRound(s, p, i)
	r.ignoreMemory = c.race
	r.run(ctx)
	if ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), r.close(ctx))
	}
	sum.add(r)
	verdict := "ok  "
	if len(r.problems) > 0 {
		verdict = "FAIL"
	}
	fmt.Printf("%s round %d seed=%d %v rows=%d repeats=%d %.0fMB: %s\n",
		verdict, i+1, p.seed, since(r.began), r.report.Committed, r.report.Repeats(), float64(r.peakMemory())/(1<<20), &p)
	var err error
	if len(r.problems) > 0 || c.logs {
		err = r.keep()
	}
	return errors.Join(err, r.close(ctx))
}

func since(t time.Time) time.Duration { return time.Since(t).Round(100 * time.Millisecond) }

// newRound names what the round has for itself: all but those topics that are there before it.
func newRound(s *stand, p plan, i int) *round {
	name := fmt.Sprintf("soak_%d_%d", i, p.seed)
	r := &round{stand: s, plan: p, name: name, withAddedHeader: map[string]bool{}}
	r.relay, r.standby = &relay{launch: r.launch, mayExit: p.mayHalt()}, &relay{launch: r.launch, mayExit: p.mayHalt()}
	r.second = &relay{launch: r.launchSecond}
	r.polls.Store(p.polling)
	for n := range p.types {
		r.types = append(r.types, r.aggregateType(n))
	}
	return r
}
