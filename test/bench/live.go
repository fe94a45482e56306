package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// flow measures relays while rows are written at a rate per second: their startup, their latency, and how soon they are
// back after a kill -9.
func (l *lab) flow(ctx context.Context, rate int, contenders []contender, reps repetitions) (*board, error) {
	if err := l.warmUpLive(ctx); err != nil {
		return nil, err
	}
	plan := trial{contenders: contenders, repetitions: reps, timeout: jvmTimeout}
	if slices.ContainsFunc(contenders, func(c contender) bool { return c.transactional }) {
		plan.warmUps = 1
	}
	return l.compare(ctx, plan, func(ctx context.Context, c contender) (result, error) {
		return l.withTraffic(ctx, c, rate, func(r *liveRun) (result, error) {
			// After the warm-up, a restart would include sending its bursts again.
			return r.measure(ctx, r.begin, r.crash, r.warmWithBursts, r.warmWithWorkload, r.run)
		})
	})
}

// warmUpLive precedes the first latency measurement. Until the broker has compiled the code for small requests, it adds
// tens of milliseconds.
func (l *lab) warmUpLive(ctx context.Context) error {
	if l.warmLive {
		return nil
	}
	l.warmLive = true
	l.say("  warming up the broker")
	const rate = 1500
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	_, err := l.withTraffic(ctx, l.streaming(), rate, func(r *liveRun) (result, error) {
		return r.measure(ctx, r.begin, func(ctx context.Context, _ result) error { return r.write(ctx, rate, rowsIn(l.liveWarmUp, rate)) })
	})
	return err
}

// The workloads beside other tables have few events, and longer runs.
const (
	sparseRate     = 20 // events per second
	longRunTimeout = 3 * time.Minute
)

// withTraffic calls do with a new database, topic and consumer.
func (l *lab) withTraffic(ctx context.Context, c contender, rate int, do func(*liveRun) (result, error)) (r result, err error) {
	db, err := l.newDatabase(ctx, "live", c.needs)
	defer func() { err = errors.Join(err, db.drop()) }()
	if err != nil {
		return nil, err
	}
	return l.withJob(ctx, db, shape{}, c, func(j job) (result, error) {
		capacity := max(rowsIn(l.period+40*time.Second, rate), rowsIn(longRunTimeout, sparseRate))
		if c.reference {
			capacity = rowsIn(jvmTimeout, rate)
		}
		t, err := newTraffic(ctx, j.dsn, l.kafka.Addrs(), j.topics[0], capacity)
		if err != nil {
			return nil, err
		}
		defer t.close()
		if err := l.settle(ctx); err != nil {
			return nil, err
		}
		return do(&liveRun{traffic: t, contender: c, job: j, rate: rate, period: l.period})
	})
}

// liveRun is a contender between a table that is written to and a consumer that watches.
type liveRun struct {
	*traffic
	contender contender
	job       job
	rate      int
	period    time.Duration
	proc      *procs.Proc
}

// measure runs steps that each add to the result.
func (r *liveRun) measure(ctx context.Context, steps ...func(context.Context, result) error) (found result, err error) {
	defer func() {
		if r.proc != nil {
			err = errors.Join(err, r.proc.Close())
		}
	}()
	found = result{}
	for _, step := range steps {
		if err := step(ctx, found); err != nil {
			if r.proc != nil {
				err = withOutput(err, r.proc)
			}
			return nil, err
		}
	}
	return found, nil
}

func (r *liveRun) start(ctx context.Context) (err error) {
	if r.proc, err = r.contender.start(ctx, r.job); err == nil {
		r.exited = r.proc.Done()
	}
	return err
}

// begin starts the contender, for which one row waits.
func (r *liveRun) begin(ctx context.Context, found result) (err error) {
	if err := r.write(ctx, 1, 1); err != nil {
		return err
	}
	started := r.now()
	if err := r.start(ctx); err != nil {
		return err
	}
	err = r.awaitAll(ctx)
	found[first] = seconds(r.firstSentAfter(0) - started)
	return err
}

// rowsIn is the number of rows that a rate per second gives in a period, and at least 1.
func rowsIn(period time.Duration, rate int) int { return max(1, int(period.Seconds()*float64(rate))) }

// run measures the delay while nothing else happens.
func (r *liveRun) run(ctx context.Context, found result) error {
	from, rows := r.written, rowsIn(r.period, r.rate)
	before, err := r.proc.CPU()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := r.write(ctx, r.rate, rows); err != nil {
		return err
	}
	if err := r.awaitAll(ctx); err != nil {
		return err
	}
	after, err := r.proc.CPU()
	found[share] = 100 * (after - before).Seconds() / time.Since(began).Seconds()
	found[median], found[tail] = r.delays(from + rows/5) // the first fifth warms up
	return err
}

// crash kills the contender and starts it again at once. It measures from the kill to the arrival of the first row that
// was committed after it. All rows must arrive in the end.
func (r *liveRun) crash(ctx context.Context, found result) error {
	return r.whileWriting(ctx, func() error {
		begun := r.now()
		if err := r.await(ctx, func() bool { return r.firstSentAfter(begun) > 0 }); err != nil {
			return err
		}
		killed := r.now()
		if err := r.proc.Close(); err != nil {
			return err
		}
		if err := r.start(ctx); err != nil {
			return err
		}
		if err := r.await(ctx, func() bool { return r.firstSentAfter(killed) > 0 }); err != nil {
			return err
		}
		found[recovery] = seconds(r.firstSentAfter(killed) - killed)
		return nil
	})
}

// whileWriting writes rows until do returns, and then waits for all of them.
func (r *liveRun) whileWriting(ctx context.Context, do func() error) error {
	writing, stop := context.WithCancel(ctx)
	var writer errgroup.Group
	writer.Go(func() error { return r.write(writing, r.rate, len(r.rows)) })
	err := do()
	stop()
	if err := errors.Join(err, writer.Wait()); err != nil {
		return err
	}
	return r.awaitAll(ctx)
}

func seconds(nanoseconds int64) float64 { return time.Duration(nanoseconds).Seconds() }
